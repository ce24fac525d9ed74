apiVersion: v1
kind: Service
metadata: {name: {{ quote .Release.Name }}}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: {{ quote .Release.Name }}}
  ports: [{name: redis, port: 6379}, {name: nodes, port: 16379}, {name: sentinel, port: 26379}]
