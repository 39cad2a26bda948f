<?xml version="1.0" encoding="UTF-8"?>
<!-- HiveMQ's MQTT client, for the end-to-end tests. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>dunlin.tests</groupId>
  <artifactId>hivemq-client</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>com.hivemq</groupId><artifactId>hivemq-mqtt-client</artifactId><version>1.4.2</version></dependency>
    <!-- It adds Netty's HTTP codec, in the version of the client's other Netty modules. -->
    <dependency><groupId>com.hivemq</groupId><artifactId>hivemq-mqtt-client-websocket</artifactId><version>1.4.2</version><type>pom</type></dependency>
  </dependencies>
</project>
