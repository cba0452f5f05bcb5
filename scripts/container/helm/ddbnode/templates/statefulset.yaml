{{- /* Kubernetes would replace the last pod although another is down, unless it supports maxUnavailable. */}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "ddbnode.name" .) }}
{{- $ready := int (.status.readyReplicas | default 0) }}
{{- if and (not $.Values.upgradeWhilePodIsDown) (gt $ready 0) (lt $ready (int (min .spec.replicas $.Values.replicas))) }}
{{- fail (printf "only %d of %v pods are ready, so a restart of another could stop the database; repair that pod, or set upgradeWhilePodIsDown=true" $ready .spec.replicas) }}
{{- end }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "ddbnode.name" . }}
  labels: {{- include "ddbnode.labels" . | nindent 4 }}
spec:
  serviceName: {{ include "ddbnode.name" . }}-nodes
  replicas: {{ .Values.replicas }}
  # The bootstrap needs an answer from every pod, and a restart needs a majority.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 1}
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "ddbnode.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "ddbnode.labels" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      automountServiceAccountToken: false
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      # Service links could produce variables that begin with DDBNODE_.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 120
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - {{- include "ddbnode.affinityTerm" . | nindent 14 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {{- include "ddbnode.affinityTerm" . | nindent 16 }}
          {{- end }}
      containers:
        - name: ddbnode
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          env:
            - {name: DDBNODE_CLUSTER_NAME, value: {{ include "ddbnode.name" . | quote }}}
            - {name: DDBNODE_PEERS, valueFrom: {configMapKeyRef: {name: {{ include "ddbnode.name" . }}-peers, key: peers}}}
            - {name: DDBNODE_CLUSTER_SECRET_FILE, value: /etc/ddbnode/secrets/cluster-secret}
            - {name: DDBNODE_DATABASE_OPTIONS, value: {{ .Values.databaseOptions | toJson | quote }}}
            {{- with .Values.whenUnavailable }}
            - {name: DDBNODE_FAILOVER_WHEN_UNAVAILABLE, value: {{ quote . }}}
            {{- end }}
            - {name: MARIADB_ROOT_PASSWORD_FILE, value: /etc/ddbnode/secrets/root-password}
            {{- with .Values.auth.database }}
            - {name: MARIADB_DATABASE, value: {{ quote . }}}
            {{- end }}
            {{- with .Values.auth.user }}
            - {name: MARIADB_USER, value: {{ quote . }}}
            - {name: MARIADB_PASSWORD_FILE, value: /etc/ddbnode/secrets/password}
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: mysql, containerPort: 3306}
            - {name: node, containerPort: 7001}
            - {name: mysql-local, containerPort: 7101}
            - {name: http, containerPort: 7201}
          # The HTTP port opens once the node has found its peers.
          startupProbe:
            httpGet: {path: /liveness, port: http, scheme: HTTPS}
            periodSeconds: 5
            failureThreshold: 360
          livenessProbe:
            httpGet: {path: /liveness, port: http, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readiness, port: http, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 2
          lifecycle:
            # A master hands over, which avoids a failover. A slave refuses the command.
            preStop:
              exec:
                command: [sh, -c, "timeout 40 ddbnode console $DDBNODE_DATA -e '.switchover eventually' || true"]
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/ddbnode}
            - {name: secrets, mountPath: /etc/ddbnode/secrets, readOnly: true}
            - {name: run, mountPath: /run/mysqld}
            - {name: tmp, mountPath: /tmp}
            {{- if .Values.initScriptsConfigMap }}
            - {name: init-scripts, mountPath: /docker-entrypoint-initdb.d, readOnly: true}
            {{- end }}
      volumes:
        - {name: secrets, secret: {secretName: {{ include "ddbnode.secretName" . | quote }}, defaultMode: 288}}
        - {name: run, emptyDir: {}}
        - {name: tmp, emptyDir: {}}
        {{- with .Values.initScriptsConfigMap }}
        - {name: init-scripts, configMap: {name: {{ quote . }}}}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
