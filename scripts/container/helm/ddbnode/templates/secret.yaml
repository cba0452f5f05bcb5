{{- if not .Values.auth.existingSecret }}
{{- /* Only a lookup that reaches a cluster returns a list. */}}
{{- if not (lookup "v1" "Secret" .Release.Namespace "") }}
{{- fail "without a connection to Kubernetes, each rendering would generate other secrets, which locks the nodes out; set auth.existingSecret" }}
{{- end }}
{{- $kept := (lookup "v1" "Secret" .Release.Namespace (include "ddbnode.name" .)).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "ddbnode.name" . }}
  labels: {{- include "ddbnode.labels" . | nindent 4 }}
  annotations:
    # The volumes outlive the release, and their accounts have these passwords.
    helm.sh/resource-policy: keep
data:
  {{- range list "cluster-secret" "root-password" "password" }}
  {{ . }}: {{ get $kept . | default (randAlphaNum 32 | b64enc) | quote }}
  {{- end }}
{{- end }}
