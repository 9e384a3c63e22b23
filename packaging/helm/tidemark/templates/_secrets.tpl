{{/* Fails if config has a secret, because the settings are in the pods' annotations and in a ConfigMap. */}}
{{- define "tidemark.rejectSecrets" -}}
{{- range $key, $value := .Values.config | default dict }}
{{- if not (kindIs "invalid" $value) }}
{{- /* A reference to a config provider is no secret. */}}
{{- $literal := regexReplaceAll "[$][{][^}]*[}]" (include "tidemark.value" $value) "" | trim }}
{{- $pattern := "://[^/@\\s:]*:[^/@\\s]+@" }}
{{- $advice := printf "Put it in a Secret, and pass it as the variable KAFKA_%s with extraEnv[].valueFrom.secretKeyRef or extraEnvFrom" ($key | replace "_" "__" | replace "-" "___" | replace "." "_" | upper) }}
{{- if hasSuffix "sasl.jaas.config" $key }}
{{- $pattern = "(?i)(password|secret|\\buser_[^=\\s]*)\\s*=\\s*(\"[^\"]|'[^']|[^\"'\\s;])" }}
{{- else if has $key (list "tidemark.http.users" "tidemark.http.metrics.users") }}
{{- $pattern = ":[^,]" }}
{{- $advice = "Put the username and password in a Secret, and name it in http.secretName" }}
{{- else if hasSuffix "basic.auth.user.info" $key }}
{{- $pattern = ":." }}
{{- else if hasSuffix "ssl.keystore.key" $key }}
{{- $pattern = "." }}
{{- $advice = "Put the key in a Secret, and name it in tls.secretName or external.tlsSecretName" }}
{{- else if regexMatch "(?i)(password|passphrase|secret|(secret|master|access)[.]key|session[.]token)$" $key }}
{{- $pattern = "." }}
{{- end }}
{{- if regexMatch $pattern $literal }}
{{- fail (printf "config: %s contains a secret, which would be visible in the pods' annotations. %s" $key $advice) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
