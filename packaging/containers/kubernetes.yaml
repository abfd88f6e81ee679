# Three peers on three nodes. See EXPERIMENTAL.md.
apiVersion: v1
kind: Service
metadata:
  name: ingestd-peers
spec:
  clusterIP: None
  # Peers must resolve each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: {app: ingestd}
  ports:
    - {name: peer, port: 9096}
    - {name: etcd-client, port: 9097}
    - {name: etcd-peer, port: 9098}
---
apiVersion: v1
kind: Service
metadata:
  name: ingestd
spec:
  selector: {app: ingestd}
  ports:
    - {name: api, port: 9094}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ingestd
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: ingestd}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ingestd
spec:
  serviceName: ingestd-peers
  replicas: 3
  # No peer becomes ready without a quorum, so they must start together.
  podManagementPolicy: Parallel
  # After a restart, the other peers may resolve a pod's previous IP address for 30 s.
  minReadySeconds: 60
  selector:
    matchLabels: {app: ingestd}
  template:
    metadata:
      labels: {app: ingestd}
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 90
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
        fsGroup: 10001
        # The default policy makes keys group-readable on every mount, which the daemon rejects.
        fsGroupChangePolicy: OnRootMismatch
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: ingestd}
      containers:
        - name: ingestd
          image: ingestd
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          env:
            - name: INGESTD_PEER_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: INGESTD_PEER_HOST
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: INGESTD_CLUSTER_ADVERTISE
              value: $(INGESTD_PEER_NAME).ingestd-peers:9096
            - name: INGESTD_CLUSTER_COPIES
              value: "2"
            # For separate disks, add a volume claim template and a mount for each, and list the mounts:
            # - name: INGESTD_STORAGE_DISKS
            #   value: /mnt/d1,/mnt/d2
            # Without a memory limit the default follows the node, and could exceed the request below.
            - name: INGESTD_DATA_MEMORY
              value: 512MiB
            - name: INGESTD_INIT_PEERS
              value: ingestd-0.ingestd-peers:9096,ingestd-1.ingestd-peers:9096,ingestd-2.ingestd-peers:9096
            - name: INGESTD_INIT_TLS
              value: ingestd
            - name: INGESTD_INIT_SECRET
              valueFrom: {secretKeyRef: {name: ingestd, key: cluster-secret}}
            - name: INGESTD_INIT_TOKEN
              valueFrom: {secretKeyRef: {name: ingestd, key: admin-token}}
          readinessProbe:
            httpGet: {path: /readyz, port: 9094, scheme: HTTPS}
            timeoutSeconds: 5
          resources:
            requests: {cpu: "1", memory: 1Gi}
          volumeMounts:
            - {name: data, mountPath: /var/lib/ingestd}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
