{{- $script := `
s3() {
  curl --silent --show-error --fail-with-body --insecure --aws-sigv4 aws:amz:local:s3 -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
    --user "$(cat /secrets/root-access-key):$(cat /secrets/root-secret-key)" "$@"
}
bucket=$1/helm-test-$(date +%s)
s3 -X PUT "$bucket"
trap 's3 -X DELETE "$bucket/original" "$bucket/copy" "$bucket"' EXIT
s3 -T /bin/bash "$bucket/original"
s3 -X PUT -H "x-amz-copy-source: ${bucket##*/}/original" "$bucket/copy"
s3 "$bucket/copy" | cmp - /bin/bash
` }}
{{- $address := printf "%s://%s:%d" (include "triolet.scheme" .) (include "triolet.name" .) (int .Values.service.port) }}
# `helm test`: stores an object through the Service, copies it, compares the copy, and deletes both.
{{ include "triolet.hook" (dict "root" . "name" "test" "hook" "test" "command" (list "sh" "-ec" $script "test" $address)) }}
