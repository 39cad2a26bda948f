<?xml version="1.0" encoding="UTF-8"?>
<!-- The official clients of the end-to-end tests: RocketMQ's gRPC (rocketmq-client-java) and remoting (rocketmq-client), and the
     server-sdk of "Message Queue for MQTT". -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>dunlin.tests</groupId>
  <artifactId>rocketmq-clients</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-client-java</artifactId><version>5.2.2</version></dependency>
    <dependency><groupId>org.apache.rocketmq</groupId><artifactId>rocketmq-client</artifactId><version>5.5.1</version></dependency>
    <dependency><groupId>com.alibaba.mqtt</groupId><artifactId>server-sdk</artifactId><version>1.0.8.Final</version></dependency>
  </dependencies>
</project>
