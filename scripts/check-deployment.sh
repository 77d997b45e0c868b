#!/usr/bin/env bash
# Validates the Compose file and the Kubernetes manifests of examples/service. It needs micromamba and Python, but no container engine.
set -euo pipefail
cd "$(dirname "$0")/.."
tools="$PWD/node_modules/.cache"

[ -d "$tools/compose" ] || micromamba create --quiet --yes --prefix "$tools/compose" --override-channels --channel conda-forge docker-compose
SHOAL_KEY=mesh.key "$tools/compose/bin/docker-compose" --file examples/service/compose.yaml config --services

python3 -m venv "$tools/kubernetes"
"$tools/kubernetes/bin/pip" install --quiet kubernetes-validate
"$tools/kubernetes/bin/kubernetes-validate" --strict examples/service/kubernetes*.yaml examples/service/recovery-pod.yaml
