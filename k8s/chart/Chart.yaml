apiVersion: v2
name: dunlin
description: A clustered MQTT broker for IoT and chat platforms
version: 0.9.0
appVersion: 0.9.0
kubeVersion: ">=1.30.0-0"
