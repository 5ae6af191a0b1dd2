# Has cert-manager make and renew the Secrets. This file is no part of the component, which
# cannot know the overlay's namespace. Replace the placeholder in dnsNames before you apply it.
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: rasputin-self-signed
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: rasputin-authority
spec:
  secretName: rasputin-authority
  issuerRef:
    name: rasputin-self-signed
  isCA: true
  commonName: Rasputin authority
  duration: 175200h  # These are 20 years.
  privateKey:
    algorithm: ECDSA
    size: 256
    # After a new key, old and new certificates would not trust each other.
    rotationPolicy: Never
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: rasputin
spec:
  ca:
    secretName: rasputin-authority
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: rasputin-node
spec:
  secretName: rasputin-node
  issuerRef:
    name: rasputin
  uris:
    - spiffe://rasputin/node
  dnsNames:
    - rasputin
    - rasputin.NAMESPACE.svc
    - rasputin-etcd.NAMESPACE.svc
    - "*.rasputin-peer.NAMESPACE.svc"
  ipAddresses:
    - 127.0.0.1
  usages:
    - digital signature
    - server auth
    - client auth
  # It is renewed after two thirds of this year, long before the nodes warn.
  duration: 8760h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: rasputin-root
spec:
  secretName: rasputin-root
  issuerRef:
    name: rasputin
  uris:
    - spiffe://rasputin/user/root
  usages:
    - digital signature
    - client auth
  duration: 8760h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: rasputin-backup
spec:
  secretName: rasputin-backup
  issuerRef:
    name: rasputin
  uris:
    - spiffe://rasputin/user/backup
  usages:
    - digital signature
    - client auth
  duration: 8760h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
