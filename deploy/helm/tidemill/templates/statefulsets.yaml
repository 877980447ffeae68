{{- range $role, $spec := include "tidemill.roles" . | fromYaml }}
{{- $values := get $.Values $role }}
{{- if $values.replicas }}
{{- $name := printf "%s-%s" $.Release.Name $role }}
{{- $context := dict "root" $ "role" $role "spec" $spec "values" $values }}
{{- $selector := include "tidemill.selector" $context }}
{{- range $label, $_ := $values.podLabels }}
{{- if hasKey (fromYaml $selector) $label }}{{ fail (printf "%s.podLabels must not set %s, which selects the pods" $role $label) }}{{ end }}
{{- end }}
{{- /* After `helm upgrade --reuse-values`, the values that an earlier chart did not have are missing. */}}
{{- $waitsForIsr := and (eq $role "broker") (dig "waitForIsr" true $values) }}
{{- $stopWaitSeconds := ternary (int (dig "stopWaitSeconds" 600 $values)) 0 $waitsForIsr }}
{{- $shutdownSeconds := 90 }}
{{- $file := include "tidemill.fileName" (dict "values" $values "index" "$(POD_INDEX)") }}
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
  # Gives clients time to reconnect to a restarted broker before the next one stops.
  minReadySeconds: 30
  {{- end }}
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  template:
    metadata:
      labels: {{ merge (fromYaml $selector) ($values.podLabels | default dict) | toJson }}
      annotations: {{ merge (dict "checksum/config" (include "tidemill.checksum" $context)) ($values.podAnnotations | default dict) | toJson }}
    spec:
      {{- with include "tidemill.serviceAccount" $ }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      # Otherwise a service named kafka would add KAFKA_* variables, which a broker reads as configuration.
      enableServiceLinks: false
      # The period includes the preStop hook.
      terminationGracePeriodSeconds: {{ add $stopWaitSeconds $shutdownSeconds }}
      imagePullSecrets: {{ toJson $.Values.image.pullSecrets }}
      {{- include "tidemill.scheduling" $context | nindent 6 }}
      securityContext: {{ include "tidemill.securityContext" $context }}
      containers:
        - name: {{ $role }}
          image: {{ $.Values.image.repository }}:{{ $.Values.image.tag | default $.Chart.AppVersion }}
          {{- with $.Values.image.pullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
          args: {{ concat (list $role (printf "--config=/etc/tidemill/config/%s" $file)) ($spec.arguments | default list) | toJson }}
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_INDEX
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
            {{- with ($values.rack).podLabel }}
            - name: POD_RACK
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['{{ . }}']" } }
            {{- end }}
          ports:
            {{- range $port, $number := $spec.ports }}
            - { name: {{ $port }}, containerPort: {{ $number }} }
            {{- end }}
            {{- range $port, $listener := $values.externalListeners }}
            - { name: {{ quote $port }}, containerPort: {{ $listener.port }} }
            {{- end }}
          # Recovering logs or replaying commands may take long.
          startupProbe:
            httpGet: { path: /health/live, port: http, scheme: {{ upper $spec.scheme }} }
            periodSeconds: 2
            failureThreshold: 900
            terminationGracePeriodSeconds: {{ $shutdownSeconds }}
          livenessProbe:
            httpGet: { path: /health/live, port: http, scheme: {{ upper $spec.scheme }} }
            timeoutSeconds: 5
            failureThreshold: 6
            # A process that hangs does not respond to the preStop hook either.
            terminationGracePeriodSeconds: {{ $shutdownSeconds }}
          # A rollout and the disruption budget wait for this probe. The brokers' Services do not.
          readinessProbe:
            httpGet: { path: /health/{{ ternary "in-sync" "ready" $waitsForIsr }}, port: http, scheme: {{ upper $spec.scheme }} }
            periodSeconds: 5
            timeoutSeconds: 5
          {{- if $stopWaitSeconds }}
          # A rollout deletes a pod even if one with a lower index is not ready, and readiness lags behind the ISR.
          lifecycle:
            preStop:
              httpGet: { path: "/health/stoppable?wait={{ $stopWaitSeconds }}", port: http, scheme: {{ upper $spec.scheme }} }
          {{- end }}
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
