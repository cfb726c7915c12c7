# The values of Leat's chart. docs/kubernetes.md has examples.

image:
  # The image that `docker build --target cluster` builds, in your own registry.
  repository: ""
  tag: cluster
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of nodes, at least 3. Empty a node before you lower it.
replicas: 3

# Kubernetes refuses a plain upgrade that changes these; docs/kubernetes.md shows how to enlarge volumes.
storage:
  size: 20Gi
  className: ""

# leatd's settings of these names.
cores: 2
memory: 512mib
# Without requests.memory, a pod requests 1.25 times `memory` and 300 MB for the controller,
# but not more than limits.memory.
resources:
  requests: {cpu: "1"}

auth:
  # Requires a login on every port for clients.
  enabled: true
  # The names of the users, who can log in with both protocols and in the console.
  users: [admin]
  # Lets the users from `leat user create` and from the console log in with NATS and MQTT too.
  storedUsers: false
  # With acls, the other users can use only the topics that `leat acl allow` grants them.
  admins: [admin]
  acls: true
  # A secret with one key for each user, and the key `route` for the password between the nodes.
  # Without it, the chart generates the passwords and keeps them in upgrades. A password must not
  # contain a single quote.
  existingSecret: ""
  # Lets `helm template` generate passwords, which differ in each run because it cannot read the secret.
  newPasswords: false

# Writes changes and refusals to the topic __audit_log, which takes up to 1 GiB on each of three nodes.
auditLog: true

tls:
  # A secret with tls.crt and tls.key, which encrypts every port for clients.
  secretName: ""
  # A secret with tls.crt, tls.key and ca.crt, which encrypts the ports between the nodes.
  nodesSecretName: ""

# Clients outside Kubernetes. Each pod gets a service, because Kafka clients connect to each node.
external:
  enabled: false
  # LoadBalancer or NodePort.
  type: LoadBalancer
  # The host by which clients reach each pod. With NodePort, one host can stand for all pods.
  # A change of the fourth or a later host takes effect when you delete its pod.
  hosts: []
  # With NodePort, the ports of the first pod. Each further pod has the next ones.
  kafkaNodePort: 31092
  natsNodePort: 31222
  annotations: {}
  loadBalancerSourceRanges: []

# An S3 bucket for tiered topics and Iceberg tables; see docs/object-storage.md.
bucket:
  # s3://NAME/PREFIX. Without it, the cluster has no bucket.
  url: ""
  region: ""
  # For a store other than Amazon's.
  endpoint: ""
  pathStyle: false
  # A secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Without it, the pods need
  # the web identity of serviceAccountName, or another source of credentials in `config`.
  secretName: ""
  # More lines for the block `bucket`.
  config: ""

# Admits only the cluster's own pods to the ports between the nodes.
networkPolicy: true

# Two stopped nodes would leave a cluster of three without a majority.
disruptionBudget: true

# More lines for leat.conf, at its top level and in its block `kafka`.
config: ""
kafkaConfig: ""

# More variables, which these lines can use as $NAME.
env: []

# More secrets, whose keys these lines can use as the files /etc/leat/secrets/SECRET/KEY.
secrets: []

serviceAccountName: ""

# The user and group of the pods and their volumes. With null, the platform chooses, as OpenShift does.
userId: 65532

# DoNotSchedule gives each pod a machine of its own, unless installed pods already share one.
# Use ScheduleAnyway to try the chart on fewer machines.
spread: DoNotSchedule

# Lets helm upgrade proceed while a pod is not ready. A second pod may then stop.
allowUnready: false

zones:
  # ScheduleAnyway prefers different zones. DoNotSchedule requires an even spread over three or more.
  spread: ScheduleAnyway
  # Makes a pod's zone its rack, so that the replicas of a partition are in different zones.
  # Needs Kubernetes 1.35.
  racks: false

# A pod's affinity, which is added to the rules of `spread` and `zones`.
affinity: {}

clusterDomain: cluster.local
podAnnotations: {}
nodeSelector: {}
tolerations: []
