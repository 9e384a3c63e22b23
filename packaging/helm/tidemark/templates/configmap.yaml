{{- include "tidemark.validate" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "tidemark.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
  annotations:
    tidemark/controllers: {{ int .Values.controllers | quote }}
    tidemark/clusterId: {{ include "tidemark.clusterId" . | quote }}
    tidemark/protocol: {{ include "tidemark.protocol" . }}
    {{- /* Without this, a downgrade to the chart of 0.7 would turn HTTP authorization off. */}}
    tidemark/httpAuthorization: {{ include "tidemark.httpAuthorization" . | default "false" | quote }}
    tidemark/dedicatedControllers: {{ (.Values.dedicatedControllers).enabled | default false | quote }}
data:
  hold: {{ .Values.hold | default list | join " " | quote }}
  {{- /* Only pods of chart 0.2 and earlier read their settings here. While one exists, these must not change. */}}
  {{- $installed := lookup "v1" "ConfigMap" .Release.Namespace (include "tidemark.name" .) }}
  {{- $inUse := false }}
  {{- range until (int .Values.replicas) }}
  {{- with lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" (include "tidemark.name" $) .) }}
  {{- if not (dig "metadata" "annotations" "tidemark/server.properties" "" .) }}{{ $inUse = true }}{{ end }}
  {{- end }}
  {{- end }}
  {{- if and $inUse $installed }}
  {{- omit $installed.data "hold" | toYaml | nindent 2 }}
  {{- else }}
  {{- $pool := include "tidemark.pools" . | fromJsonArray | first }}
  {{- include "tidemark.files" (set (pick $ "Values" "Release" "Chart") "pool" $pool) | nindent 2 }}
  {{- end }}
