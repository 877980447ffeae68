{{- with .Values.serviceAccount }}
{{- if .create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "tidemill.serviceAccount" $ | quote }}
  annotations: {{ toJson (.annotations | default dict) }}
automountServiceAccountToken: false
{{- else if .annotations }}
{{- fail "serviceAccount.annotations needs serviceAccount.create=true" }}
{{- end }}
{{- end }}
