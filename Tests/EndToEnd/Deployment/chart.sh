#!/usr/bin/env bash
# Installs the Helm chart into a real API server that has no machines, and validates the Compose file.
# shellcheck source=Tests/EndToEnd/Deployment/support.sh
source "$(dirname "$0")/support.sh"

tools=$cache/kubernetes
if [ ! -x "$tools/bin/helm" ]; then
    command -v micromamba >/dev/null || skip "micromamba is needed to install helm and kube-apiserver from conda-forge"
    micromamba create --quiet --yes --prefix "$tools" --channel conda-forge kubernetes-helm kubernetes-server kubernetes-client etcd docker-compose >/dev/null
fi
export PATH=$tools/bin:$PATH KUBECONFIG=$work/kubeconfig HOME=$work no_proxy=127.0.0.1 NO_PROXY=127.0.0.1
chart=$root/scripts/container/helm/ddbnode
free_port() { python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])'; }

store=http://127.0.0.1:$(free_port) port=$(free_port) token=$(openssl rand -hex 16)
etcd --data-dir "$work/etcd" --listen-client-urls "$store" --advertise-client-urls "$store" --listen-peer-urls "http://127.0.0.1:$(free_port)" \
    >"$work/etcd.log" 2>&1 &
cleanups+=("end_process KILL $!")
openssl genrsa -out "$work/accounts.key" 2048 2>/dev/null
echo "$token,admin,1,system:masters" >"$work/tokens"
kube-apiserver --etcd-servers "$store" --bind-address 127.0.0.1 --advertise-address 127.0.0.1 --endpoint-reconciler-type none --secure-port "$port" \
    --cert-dir "$work/certificates" --token-auth-file "$work/tokens" --authorization-mode RBAC --service-cluster-ip-range 10.96.0.0/24 \
    --service-account-issuer ddbnode-test --service-account-key-file "$work/accounts.key" --service-account-signing-key-file "$work/accounts.key" \
    >"$work/apiserver.log" 2>&1 &
cleanups+=("end_process KILL $!")
eventually 60 test -s "$work/certificates/apiserver.crt"
{
    kubectl config set-cluster test --server "https://127.0.0.1:$port" --certificate-authority "$work/certificates/apiserver.crt"
    kubectl config set-credentials admin --token "$token"
    kubectl config set-context test --cluster test --user admin --namespace shop
    kubectl config use-context test
} >/dev/null
eventually 120 kubectl create namespace shop
kubectl label namespace shop pod-security.kubernetes.io/enforce=restricted >/dev/null
kubectl create serviceaccount default >/dev/null

# A pod template is fully validated only when a pod is created from it.
admit_pod() {
    kubectl get "$1" --output json | python3 -c '
import json, sys
spec = json.load(sys.stdin)["spec"]["template"]["spec"]
spec["volumes"].append({"name": "data", "persistentVolumeClaim": {"claimName": "data"}})
json.dump({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "pod"}, "spec": spec}, sys.stdout)' |
        kubectl create --dry-run=server --validate=strict --filename -
}

helm lint --strict --quiet "$chart" --set auth.existingSecret=mine
if helm template db "$chart" >/dev/null 2>&1; then fail "a rendering without a cluster has generated a secret"; fi
helm template db "$chart" --set auth.existingSecret=mine | kubectl create --dry-run=server --validate=strict --filename - >/dev/null
helm install db "$chart" >/dev/null
admit_pod statefulset/db-ddbnode
expect db-ddbnode-2.db-ddbnode-nodes:7001 kubectl get configmap db-ddbnode-peers --output yaml
expect db-ddbnode kubectl get poddisruptionbudget
secret=$(kubectl get secret db-ddbnode --output 'jsonpath={.data}')
pod_template() { kubectl get statefulset db-ddbnode --output 'jsonpath={.spec.template}'; }
template=$(pod_template)
helm upgrade db "$chart" --set replicas=5 >/dev/null
[ "$(pod_template)" = "$template" ] || fail "a change of replicas would restart the pods"
[ "$(kubectl get secret db-ddbnode --output 'jsonpath={.data}')" = "$secret" ] || fail "an upgrade changed the generated secret"
expect '"DDBNODE_FAILOVER_WHEN_UNAVAILABLE","value":"disconnect"' pod_template
kubectl patch statefulset db-ddbnode --subresource status --type merge --patch '{"status": {"replicas": 5, "readyReplicas": 4}}' >/dev/null
if helm upgrade db "$chart" --set replicas=5,image.tag=next >/dev/null 2>&1; then fail "an upgrade has begun while a pod is down"; fi
helm upgrade db "$chart" --set replicas=5,image.tag=next,upgradeWhilePodIsDown=true >/dev/null

helm install other "$chart" --set auth.existingSecret=mine,auth.database=shop,auth.user=app,antiAffinity=preferred,initScriptsConfigMap=schema \
    --set 'persistence.storageClass=fast,extraEnv[0].name=DDBNODE_TLS_CLIENTS,extraEnv[0].value=require' >/dev/null
admit_pod statefulset/other-ddbnode
if kubectl get secret other-ddbnode 2>/dev/null; then fail "the chart generated a secret although one was named"; fi
if helm template db "$chart" --set replicas=0,auth.existingSecret=mine >/dev/null 2>&1; then fail "the schema accepts an invalid value"; fi

kubectl create --validate=strict --warnings-as-errors --filename "$chart/examples/gateway-sidecar.yaml" >/dev/null
admit_pod deployment/application
expect "$(kubectl get configmap db-ddbnode-peers --output 'jsonpath={.data.peers}' | cut -d, -f1-3)" \
    cat "$chart/examples/gateway-sidecar.yaml"

expect db1:7001,db2:7001,db3:7001 docker-compose --file "$root/scripts/container/compose.yaml" config
