# The list is not part of the pod template, so that a change of replicas restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "ddbnode.name" . }}-peers
  labels: {{- include "ddbnode.labels" . | nindent 4 }}
data:
  peers: {{ include "ddbnode.peers" . | quote }}
