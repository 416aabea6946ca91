---
apiVersion: kafka.strimzi.io/v1beta2
kind: Kafka
metadata:
  name: parcels
  namespace: messaging
spec:
  kafka:
    version: 4.1.0
    listeners:
      - {name: plain, port: 9092, type: internal, tls: false}
      - {name: tls, port: 9093, type: internal, tls: true, authentication: {type: tls}}
    config:
      num.partitions: 6
      default.replication.factor: 3
      min.insync.replicas: 2
      unclean.leader.election.enable: false
      offsets.topic.replication.factor: 3
      transaction.state.log.replication.factor: 3
      transaction.state.log.min.isr: 2
  entityOperator:
    topicOperator: {}
    userOperator: {}
