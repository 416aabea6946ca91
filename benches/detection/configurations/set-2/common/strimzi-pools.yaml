---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaNodePool
metadata:
  name: controllers
  namespace: messaging
  labels:
    strimzi.io/cluster: parcels
spec:
  replicas: 3
  roles: [controller]
  storage:
    type: persistent-claim
    size: 200Gi
    deleteClaim: false
---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaNodePool
metadata:
  name: brokers
  namespace: messaging
  labels:
    strimzi.io/cluster: parcels
spec:
  replicas: 3
  roles: [broker]
  storage:
    type: persistent-claim
    size: 200Gi
    deleteClaim: false
