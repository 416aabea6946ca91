---
apiVersion: kafka.strimzi.io/v1beta2
kind: Kafka
metadata:
  name: orders
  namespace: messaging
  annotations:
    strimzi.io/kraft: enabled
    strimzi.io/node-pools: enabled
spec:
  kafka:
    version: 3.9.0
    listeners:
      - {name: plain, port: 9092, type: internal, tls: false}
      - name: tls
        port: 9093
        type: internal
        tls: true
        authentication: {type: tls}
    config:
      default.replication.factor: 3
      min.insync.replicas: 2
      offsets.topic.replication.factor: 3
      transaction.state.log.replication.factor: 3
      transaction.state.log.min.isr: 2
      log.retention.hours: 120
  entityOperator:
    topicOperator: {}
    userOperator: {}
---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaNodePool
metadata:
  name: controllers
  namespace: messaging
  labels:
    strimzi.io/cluster: orders
spec:
  replicas: 3
  roles: [controller]
  resources:
    requests: {cpu: "1", memory: 4Gi}
  storage:
    type: jbod
    volumes:
      - {id: 0, type: persistent-claim, size: 20Gi, deleteClaim: false}
---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaNodePool
metadata:
  name: brokers
  namespace: messaging
  labels:
    strimzi.io/cluster: orders
spec:
  replicas: 3
  roles: [broker]
  resources:
    requests: {cpu: "1", memory: 4Gi}
  storage:
    type: jbod
    volumes:
      - {id: 0, type: persistent-claim, size: 400Gi, deleteClaim: false}
