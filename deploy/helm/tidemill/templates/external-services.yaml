{{- $selector := include "tidemill.selector" (dict "root" $ "role" "broker") }}
{{- include "tidemill.checkBroker" . }}
{{- range $name, $listener := .Values.broker.externalListeners }}
{{- range $index := until (int $.Values.broker.replicas) }}
{{- $pod := printf "%s-broker-%d" $.Release.Name $index }}
{{- $address := splitList ":" (index $listener.addresses $index) }}
{{- $port := last $address | atoi }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}-{{ $name }}
  labels: {{- $selector | nindent 4 }}
  {{- with $listener.annotations }}
  annotations: {{ toJson . | replace "{host}" (initial $address | join ":" | trimAll "[]") | replace "{index}" (toString $index) }}
  {{- end }}
spec:
  type: {{ $listener.type }}
  # A broker that is not ready can still lead partitions.
  publishNotReadyAddresses: true
  {{- with $listener.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - name: {{ quote $name }}
      port: {{ $port }}
      targetPort: {{ $listener.port }}
      {{- if eq $listener.type "NodePort" }}
      nodePort: {{ $port }}
      {{- end }}
{{- end }}
{{- end }}
