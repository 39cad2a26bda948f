apiVersion: v2
name: dunlin
description: A clustered MQTT broker for IoT and chat platforms
version: 1.0.0
appVersion: 1.0.0
kubeVersion: ">=1.30.0-0"
