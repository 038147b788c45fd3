# A cluster of three nodes. It needs the secret fasti-token and an image that you have built;
# docs/install.md explains both.

# Gives each pod a stable name, such as fasti-0.fasti-nodes.
apiVersion: v1
kind: Service
metadata:
  name: fasti-nodes
  labels: {app.kubernetes.io/name: fasti}
spec:
  clusterIP: None
  # The nodes must find each other before any of them can become ready.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: fasti}
  ports:
    - {name: rpc, port: 7433, targetPort: rpc}
---
# The address for clients, which leads only to nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: fasti
  labels: {app.kubernetes.io/name: fasti}
spec:
  selector: {app.kubernetes.io/name: fasti}
  ports:
    - {name: sql, port: 5433, targetPort: sql}
    - {name: http, port: 8433, targetPort: http}
---
# The cluster survives the loss of one node, so maintenance may evict only one at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: fasti
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: fasti}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: fasti
spec:
  serviceName: fasti-nodes
  replicas: 3
  # No node becomes ready alone, so the pods must not wait for each other.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: fasti}
  template:
    metadata:
      labels: {app.kubernetes.io/name: fasti}
    spec:
      # Service links are variables that begin with FASTI_, as Fasti's own options do.
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 120
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: fasti}
      containers:
        - name: fasti
          image: fasti:0.10.0
          args:
            - start
            - --advertise=$(POD_NAME).fasti-nodes:7433
            - --join=fasti-0.fasti-nodes:7433,fasti-1.fasti-nodes:7433,fasti-2.fasti-nodes:7433
            - --token-file=/etc/fasti/secret/token
            - --replace-self
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          ports:
            - {name: sql, containerPort: 5433}
            - {name: http, containerPort: 8433}
            - {name: rpc, containerPort: 7433}
          # Rolling updates and evictions wait for this probe, and so until the replicas have caught up.
          readinessProbe:
            httpGet: {path: /caughtupz, port: http}
            periodSeconds: 5
            # A restarted node gets time to take leaders back before the next one stops. minReadySeconds
            # would not do, because some releases of Kubernetes ignore it under the policy Parallel.
            successThreshold: 6
            timeoutSeconds: 5
          # /healthz answers 200 whenever the process runs, also while it waits for other nodes.
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          # The node sizes its budgets from the memory limit, unless --max-memory is lower.
          resources:
            requests: {cpu: "1", memory: 4Gi}
            limits: {memory: 4Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/fasti}
            - {name: token, mountPath: /etc/fasti/secret, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: token
          secret: {secretName: fasti-token}
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
---
# Founds the cluster. It changes nothing if the cluster exists.
apiVersion: batch/v1
kind: Job
metadata:
  name: fasti-init
spec:
  # A job cannot be changed, so it is deleted before a later kubectl apply names another image.
  ttlSecondsAfterFinished: 60
  template:
    spec:
      restartPolicy: OnFailure
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: init
          image: fasti:0.10.0
          args:
            - init
            - --join=fasti-0.fasti-nodes:7433,fasti-1.fasti-nodes:7433,fasti-2.fasti-nodes:7433
            - --token-file=/etc/fasti/secret/token
            - --timeout=10m
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: token, mountPath: /etc/fasti/secret, readOnly: true}
      volumes:
        - name: token
          secret: {secretName: fasti-token}
