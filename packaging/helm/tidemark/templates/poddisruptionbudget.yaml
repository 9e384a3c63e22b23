{{- if .Values.podDisruptionBudget.enabled }}
{{- range $pool := include "tidemark.pools" . | fromJsonArray }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $pool.name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "tidemark.labels" $ | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- $pool.selector | nindent 6 }}
{{- end }}
{{- end }}
