{{- range $role := list "broker" "registry" "connect" "sql" "console" }}
{{- if gt (int (get $.Values $role).replicas) 1 }}
{{- $selector := include "tidemill.selector" (dict "root" $ "role" $role) }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $.Release.Name }}-{{ $role }}
  labels: {{- $selector | nindent 4 }}
spec:
  # A pod is available while it passes its readiness probe, so a drain waits for a broker that is catching up.
  maxUnavailable: 1
  selector:
    matchLabels: {{- $selector | nindent 6 }}
{{- end }}
{{- end }}
