# An application with a gateway as its sidecar, for the release "db" of this chart. Docs/Containers.md explains how to create the key.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: application
spec:
  replicas: 2
  selector:
    matchLabels: {app: application}
  template:
    metadata:
      labels: {app: application}
    spec:
      # Service links could produce variables that begin with DDBNODE_.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        # As a sidecar, the gateway is ready before the application starts, and stops after it. This needs Kubernetes 1.29.
        - name: gateway
          image: registry.example.com/ddbnode:0.5.0
          restartPolicy: Always
          securityContext:
            runAsUser: 999
            runAsGroup: 999
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          env:
            - {name: DDBNODE_ROLE, value: gateway}
            - {name: DDBNODE_FAILOVER_WHEN_UNAVAILABLE, value: disconnect}
            - name: DDBNODE_PEERS
              value: db-ddbnode-0.db-ddbnode-nodes:7001,db-ddbnode-1.db-ddbnode-nodes:7001,db-ddbnode-2.db-ddbnode-nodes:7001
            - name: DDBNODE_GATEWAY_KEY
              valueFrom: {secretKeyRef: {name: db-gateway, key: key}}
          ports:
            - {name: gateway-http, containerPort: 7201}
          # There is no readiness probe, because it would take every pod out of service during an election.
          startupProbe:
            httpGet: {path: /readiness, port: 7201, scheme: HTTPS}
            periodSeconds: 1
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /liveness, port: 7201, scheme: HTTPS}
            timeoutSeconds: 5
          resources:
            requests: {cpu: 50m, memory: 64Mi}
          volumeMounts:
            - {name: gateway-data, mountPath: /var/lib/ddbnode}
            - {name: mysql-socket, mountPath: /run/mysqld}
      containers:
        # The application connects to 127.0.0.1:3306, or to /run/mysqld/mysqld.sock.
        - name: application
          image: registry.example.com/application:1
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: mysql-socket, mountPath: /run/mysqld}
      volumes:
        - {name: gateway-data, emptyDir: {}}
        - {name: mysql-socket, emptyDir: {}}
