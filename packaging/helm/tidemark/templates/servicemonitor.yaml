{{- if .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "tidemark.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- include "tidemark.selector" . | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval | quote }}
      {{- if include "tidemark.https" . }}
      scheme: https
      tlsConfig:
        {{- if include "tidemark.httpsExternal" . }}
        # The chart knows neither the CA nor the names of the external certificate.
        insecureSkipVerify: true
        {{- else }}
        ca: {secret: {name: {{ quote .Values.tls.secretName }}, key: ca.crt}}
        # Prometheus connects to IP addresses. All pods share one certificate, which covers this name.
        serverName: {{ include "tidemark.name" . }}-0.{{ include "tidemark.domain" . }}
        {{- end }}
      {{- end }}
      {{- with include "tidemark.scraperSecret" . }}
      basicAuth:
        username: {name: {{ quote . }}, key: username}
        password: {name: {{ quote . }}, key: password}
      {{- end }}
{{- end }}
