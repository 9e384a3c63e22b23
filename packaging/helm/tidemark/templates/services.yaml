apiVersion: v1
kind: Service
metadata:
  name: {{ include "tidemark.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "tidemark.labels" . | nindent 4 }}
spec:
  selector: {{- include "tidemark.selector" . | nindent 4 }}
  ports:
    - {name: client, port: 9092, targetPort: client}
    - {name: http, port: 9644, targetPort: http}
{{- range $pool := include "tidemark.pools" . | fromJsonArray }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pool.name }}-nodes
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "tidemark.labels" $ | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  # The controllers must find each other before any pod is ready.
  publishNotReadyAddresses: true
  selector: {{- $pool.selector | nindent 4 }}
  ports:
    - {name: client, port: 9092, targetPort: client}
    - {name: controller, port: 9093, targetPort: controller}
    - {name: internal, port: 9094, targetPort: internal}
    - {name: http, port: 9644, targetPort: http}
{{- end }}
{{- range until (int .Values.replicas) }}
{{- $pod := printf "%s-%d" (include "tidemark.name" $) . }}
{{- /* After stableAddresses is turned off, a pod advertises its service until it restarts. */}}
{{- if or $.Values.stableAddresses (dig "metadata" "annotations" "tidemark/stableAddress" "" (lookup "v1" "Pod" $.Release.Namespace $pod)) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "tidemark.labels" $ | nindent 4 }}
spec:
  # A broker can lead partitions before its pod is ready, and while it terminates.
  publishNotReadyAddresses: true
  selector: {{- include "tidemark.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - {name: client, port: 9092, targetPort: client}
    - {name: internal, port: 9094, targetPort: internal}
{{- end }}
{{- end }}
