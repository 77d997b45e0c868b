/**
 * The peer process and the client. This folder connects gossip, the file system and the job engine to each other and
 * to the network.
 *
 * Read first: `peer/peer.ts` (start-up and shutdown), `client/mesh.ts` (the API that programs use) and
 * `jobs/leader/job-leader.ts` (how the leader runs jobs).
 */
export { declareNoProgram, viewJob } from '../rdd/client.ts'
export { previewOf } from '../sql/client.ts'
export type { JobEvent, JobView } from '../rdd/client.ts'
export type { Preview, StreamStatus } from '../sql/client.ts'
export { currentRun, type Run } from './run-identity.ts'
export type { RunOutput, RunOutputOptions } from './jobs/runs/run-output.ts'
export type { Schedule } from './messages/run-messages.ts'
export { attach } from './client/attach.ts'
export { KeptConnection } from './client/kept-connection.ts'
export { connect, type ConnectOptions } from './client/connect.ts'
export type { JobEventsOptions, JobHistory } from './jobs/events/event-reader.ts'
export type { MeshEvent, MeshHistory, PeerSample, Placement } from './messages/history-messages.ts'
export type { PeerStatus } from './messages/log-messages.ts'
export { MESH_DIRECTORY, MeshDirectory } from './disk/mesh-directory.ts'
export { Mesh, type MeshOptions } from './client/mesh.ts'
export { isLoopback, readMeshKey, readMeshKeyFile, writeMeshKey } from '../net/client.ts'
export type { QueryHost } from './executor/query-host.ts'
export { peerFilesOf } from './executor/worker/storage/peer-files.ts'
export type { PeerOptions } from './peer-options.ts'
export { createPeer, loadPeer } from './peer/create-peer.ts'
export type { Peer } from './peer/peer.ts'
export { METERS, type MeterReading } from './peer/peer-meter.ts'
export type { RequestWatcher } from '../net/index.ts'
export type { CachedDataset } from '../rdd/watch.ts'
