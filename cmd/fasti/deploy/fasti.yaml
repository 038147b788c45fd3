# The configuration of a Fasti node. Each key is a flag that "fasti start --help" lists, and
# docs/configuration.md explains them. Restart the node after a change.

data: /var/lib/fasti/data

# The node listens only on loopback, where any user of this machine can log in as a superuser until
# the roles fasti and postgres have passwords. Read docs/security.md before you change an address.
#sql: 127.0.0.1:5433
#http: 127.0.0.1:8433

# The certificate that SQL clients see. The node's user must be able to read both files.
#tls-cert: /etc/fasti/server.crt
#tls-key: /etc/fasti/server.key

# The memory from which the node sizes its budgets. The default is that of the machine.
#max-memory: 4GiB

# The default is a quarter of that memory, and at most 4GiB.
#cache: 1GiB

# For a cluster, set these keys on every node before its first start, and then run
# "fasti init --config /etc/fasti/fasti.yaml" once. See docs/clusters.md.
#rpc: ":7433"
#join: [db1:7433, db2:7433, db3:7433]
#token-file: /etc/fasti/token
