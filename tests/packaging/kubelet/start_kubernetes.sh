#!/bin/bash
# Turns the emulated machine into a Kubernetes cluster that comes back after a reset.
#
# kubeadm only writes certificates. The control plane and CoreDNS are units of systemd, so they need
# no images. Plain folders are the volumes of the default storage class, and none is used twice.
set -euo pipefail
[[ -e /dev/virtio-ports/jobs ]] || { echo "run.sh calls this in its machine" >&2; exit 2; }
address=198.51.100.1 pods=203.0.113.0/24 services=192.0.2.0/24
mkdir -p /etc/kubernetes /etc/cni/net.d
cd /etc/kubernetes

unit() {  # NAME COMMAND...
  printf '%s\n' '[Unit]' After=wiring.service '[Service]' "ExecStart=${*:2}" Restart=always \
    RestartSec=5 TimeoutStopSec=15 Environment=GOGC=400 WorkingDirectory=/etc/kubernetes \
    '[Install]' WantedBy=multi-user.target >"/etc/systemd/system/$1.service"
  units+=("$1")
}

cat >/etc/systemd/system/wiring.service <<END
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=modprobe -a overlay br_netfilter dummy veth nf_conntrack
ExecStart=sysctl net.ipv4.ip_forward=1
ExecStart=ip link add nowhere up type dummy
ExecStart=ip address add $address/24 dev nowhere
ExecStart=ip route add default dev nowhere
[Install]
WantedBy=multi-user.target
END
systemctl enable --now wiring

cat >kubeadm.yaml <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: $address}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.34.3
encryptionAlgorithm: ECDSA-P256
networking: {serviceSubnet: $services}
END
kubeadm init phase certs all --config kubeadm.yaml >/dev/null
kubeadm init phase kubeconfig all --config kubeadm.yaml >/dev/null

cat >/etc/containerd/config.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/tools:1"
cni.bin_dir = "/usr/lib/cni"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options.SystemdCgroup = true
END
cat >/etc/cni/net.d/pods.conflist <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "pods",
  "isDefaultGateway": true, "ipam": {"type": "host-local", "subnet": "$pods"}}]}
END
systemctl restart containerd
ctr -n k8s.io images import /share/tools.tar

cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {x509: {clientCAFile: pki/ca.crt}}
cgroupDriver: systemd
clusterDNS: [$address]
clusterDomain: cluster.local
END
cat >Corefile <<END
. {
  bind $address
  errors
  kubernetes cluster.local in-addr.arpa {
    kubeconfig super-admin.conf kubernetes-super-admin@kubernetes
    ttl 30
  }
  cache 30
}
# This stands for the upstream server, which knows no name that ends in "svc".
svc {
  bind $address
  template ANY ANY {
    rcode NXDOMAIN
  }
}
END
client=(--kubeconfig=super-admin.conf --leader-elect=false --secure-port=0)
unit etcd etcd --data-dir=/var/lib/etcd --heartbeat-interval=500 --election-timeout=5000
unit apiserver kube-apiserver --advertise-address=$address --etcd-servers=http://127.0.0.1:2379 \
  --service-cluster-ip-range=$services --authorization-mode=Node,RBAC --client-ca-file=pki/ca.crt \
  --tls-cert-file=pki/apiserver.crt --tls-private-key-file=pki/apiserver.key \
  --kubelet-client-certificate=pki/apiserver-kubelet-client.crt \
  --kubelet-client-key=pki/apiserver-kubelet-client.key --service-account-issuer=https://laptop \
  --service-account-key-file=pki/sa.pub --service-account-signing-key-file=pki/sa.key
unit controllers kube-controller-manager "${client[@]}" --root-ca-file=pki/ca.crt \
  --service-account-private-key-file=pki/sa.key --node-monitor-grace-period=5m
unit scheduler kube-scheduler "${client[@]}"
unit kubelet kubelet --kubeconfig=kubelet.conf --config=kubelet.yaml --node-ip=$address
unit proxy kube-proxy --kubeconfig=super-admin.conf --cluster-cidr=$pods
unit coredns coredns
systemctl enable "${units[@]}"
systemctl start etcd apiserver
until curl -fs --cacert pki/ca.crt https://$address:6443/readyz; do sleep 5; done
systemctl start "${units[@]}"
kubectl create clusterrolebinding kubelet-client --clusterrole=system:kubelet-api-admin \
  --user=kube-apiserver-kubelet-client

{
  cat <<END
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
END
  for number in {1..24}; do
    mkdir -p "/volumes/$number"
    cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: volume-$number}
spec:
  storageClassName: local
  accessModes: [ReadWriteOnce]
  capacity: {storage: 40Gi}
  local: {path: /volumes/$number}
  nodeAffinity:
    required:
      nodeSelectorTerms: [matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]]
END
  done
} | kubectl create --validate=false -f - >/dev/null
kubectl wait --for=create node/laptop --timeout=10m
kubectl wait --for=condition=Ready node/laptop --timeout=10m
