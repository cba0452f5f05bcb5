# Three nodes on one host. Create the three files that the section "secrets" names, then run: docker compose up --build --wait
name: ddbnode

x-node: &node
  image: ddbnode
  restart: unless-stopped
  stop_grace_period: 90s
  secrets: [cluster-secret, root-password, app-password]
  environment:
    DDBNODE_PEERS: db1:7001,db2:7001,db3:7001
    DDBNODE_CLUSTER_SECRET_FILE: /run/secrets/cluster-secret
    DDBNODE_FAILOVER_WHEN_UNAVAILABLE: disconnect
    DDBNODE_DATABASE_OPTIONS: '{"innodb_buffer_pool_size": "256M"}'
    MARIADB_ROOT_PASSWORD_FILE: /run/secrets/root-password
    MARIADB_DATABASE: app
    MARIADB_USER: app
    MARIADB_PASSWORD_FILE: /run/secrets/app-password
  # Applications in this network connect to db:3306, which resolves to every node that runs.
  networks:
    default:
      aliases: [db]
  pull_policy: never

services:
  db1:
    <<: *node
    build:
      context: ../..
      dockerfile: scripts/container/Containerfile
    hostname: db1
    ports: ["127.0.0.1:3306:3306", "127.0.0.1:7201:7201"]
    volumes: ["db1:/var/lib/ddbnode"]
  db2:
    <<: *node
    hostname: db2
    volumes: ["db2:/var/lib/ddbnode"]
  db3:
    <<: *node
    hostname: db3
    volumes: ["db3:/var/lib/ddbnode"]

volumes:
  db1:
  db2:
  db3:

secrets:
  cluster-secret:
    file: secrets/cluster-secret
  root-password:
    file: secrets/root-password
  app-password:
    file: secrets/app-password
