{{- range $role, $spec := include "tidemill.roles" . | fromYaml }}
{{- $values := get $.Values $role }}
{{- if $values.replicas }}
{{- $name := printf "%s-%s" $.Release.Name $role }}
{{- $selector := include "tidemill.selector" (dict "root" $ "role" $role) }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- $selector | nindent 4 }}
spec:
  serviceName: {{ $name }}-pods
  replicas: {{ $values.replicas }}
  # The first start of a cluster needs every voter.
  podManagementPolicy: Parallel
  {{- if eq $role "broker" }}
  # Gives a restarted broker time to rejoin the in-sync replicas before the next one stops.
  minReadySeconds: 30
  {{- end }}
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  template:
    metadata:
      labels: {{- $selector | nindent 8 }}
      annotations:
        checksum/config: {{ include "tidemill.properties" (dict "spec" $spec "values" $values) | sha256sum }}
    spec:
      automountServiceAccountToken: false
      # Otherwise a service named kafka would add KAFKA_* variables, which a broker reads as configuration.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 90
      imagePullSecrets: {{ toJson $.Values.image.pullSecrets }}
      nodeSelector: {{ toJson ($values.nodeSelector | default dict) }}
      tolerations: {{ toJson ($values.tolerations | default list) }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- $selector | nindent 14 }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: {{ $role }}
          image: {{ $.Values.image.repository }}:{{ $.Values.image.tag | default $.Chart.AppVersion }}
          args: {{ concat (list $role "--config=/etc/tidemill/config/tidemill.properties") ($spec.arguments | default list) | toJson }}
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_INDEX
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
          ports:
            {{- range $port, $number := $spec.ports }}
            - { name: {{ $port }}, containerPort: {{ $number }} }
            {{- end }}
          # Recovering logs or replaying commands may take long.
          startupProbe:
            httpGet: { path: /health/live, port: http, scheme: {{ upper $spec.scheme }} }
            periodSeconds: 2
            failureThreshold: 900
          livenessProbe:
            httpGet: { path: /health/live, port: http, scheme: {{ upper $spec.scheme }} }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /health/ready, port: http, scheme: {{ upper $spec.scheme }} }
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{ toJson ($values.resources | default dict) }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: config, mountPath: /etc/tidemill/config, readOnly: true }
            - { name: temporary, mountPath: /tmp }
            {{- if $values.secretVolume }}
            - { name: secrets, mountPath: /etc/tidemill/secrets, readOnly: true }
            {{- end }}
            {{- if $values.storage }}
            - { name: data, mountPath: /var/lib/tidemill }
            {{- end }}
      volumes:
        - { name: config, secret: { secretName: {{ $name }} } }
        - { name: temporary, emptyDir: {} }
        {{- with $values.secretVolume }}
        - { name: secrets, secret: { secretName: {{ . }} } }
        {{- end }}
  {{- with $values.storage }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .class }}
        storageClassName: {{ . }}
        {{- end }}
        resources: { requests: { storage: {{ .size }} } }
  {{- end }}
{{- end }}
{{- end }}
