# Build the image from scripts/container/Containerfile, and push it to a registry that the cluster can reach.
image:
  repository: ddbnode
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Lower this number by one at a time, after "ddbnode remove" has removed the last pod's node.
replicas: 3

auth:
  # A Secret with the keys cluster-secret, root-password and, if "user" is set, password. If this is empty, the chart generates one.
  # "helm template", Argo CD and similar tools cannot keep a generated one, so they need this value.
  existingSecret: ""
  # The first start creates this database, and this user with all privileges on it.
  database: ""
  user: ""

# Without a master, "disconnect" closes a driver's connection, as a stopped server would. "error" keeps it, and answers with errors.
whenUnavailable: disconnect

# "helm upgrade" refuses to begin while a pod is not ready, because it would restart another. Set this if the upgrade repairs that pod.
upgradeWhilePodIsDown: false

# A ConfigMap with scripts for the first start.
initScriptsConfigMap: ""

# Keep the buffer pool at about half of the memory limit.
databaseOptions:
  innodb_buffer_pool_size: 1G
  innodb_log_file_size: 256M

resources:
  requests:
    cpu: 500m
    memory: 2Gi
  limits:
    memory: 2Gi

persistence:
  size: 20Gi
  storageClass: ""

# "required" puts each pod on a different machine. "preferred" also fits a smaller Kubernetes cluster.
antiAffinity: required
topologyKey: kubernetes.io/hostname
nodeSelector: {}
tolerations: []
podAnnotations: {}

# A service account through which the platform gives the pods credentials for backups.
serviceAccountName: ""

# Further settings, such as {name: DDBNODE_TLS_CLIENTS, value: require}.
extraEnv: []
