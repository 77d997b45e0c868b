# Three peers that form one mesh. docs/guides/containers.md shows how to build the image and create the key.
#
# The announced names resolve only in the containers. A program on the host lists the published ports instead, and then survives
# the loss of any one container: SHOAL_PEER=127.0.0.1:4001,127.0.0.1:4002,127.0.0.1:4003

x-environment: &environment
  SHOAL_FOUNDERS: shoal-0:4001,shoal-1:4001,shoal-2:4001
  SHOAL_MESH_KEY: /run/secrets/mesh-key
  SHOAL_WORKERS: '2'
  # The rest of mem_limit is for the idle peer and its query processes.
  SHOAL_MEMORY: 2gb

x-peer: &peer
  image: shoal
  # Reaps the processes that tasks leave behind.
  init: true
  restart: unless-stopped
  stop_grace_period: 30s
  mem_limit: 4g
  secrets: [mesh-key]
  healthcheck:
    # The image has no curl.
    test: [CMD, node, -e, 'fetch("http://127.0.0.1:4040/readyz").then(r => process.exit(r.ok ? 0 : 1))']
    interval: 10s
    timeout: 5s
    start_period: 2m

services:
  shoal-0:
    <<: *peer
    hostname: shoal-0
    environment: { <<: *environment, SHOAL_NAME: shoal-0, SHOAL_ANNOUNCE: 'shoal-0:4001' }
    volumes: ['data-0:/data']
    ports: ['127.0.0.1:4040:4040', '127.0.0.1:4001:4001']
  shoal-1:
    <<: *peer
    hostname: shoal-1
    environment: { <<: *environment, SHOAL_NAME: shoal-1, SHOAL_ANNOUNCE: 'shoal-1:4001' }
    volumes: ['data-1:/data']
    ports: ['127.0.0.1:4041:4040', '127.0.0.1:4002:4001']
  shoal-2:
    <<: *peer
    hostname: shoal-2
    environment: { <<: *environment, SHOAL_NAME: shoal-2, SHOAL_ANNOUNCE: 'shoal-2:4001' }
    volumes: ['data-2:/data']
    ports: ['127.0.0.1:4042:4040', '127.0.0.1:4003:4001']

volumes:
  data-0: {}
  data-1: {}
  data-2: {}

secrets:
  mesh-key:
    file: ${SHOAL_KEY:?set it to the path of the mesh key}
