/** The entry point for clients, which does not load libp2p. */
export { advertisable, asMultiaddr, isAddress, isLoopback, isWildcard } from './address-text.ts'
export { dialFirst } from './dial-first.ts'
export { ClientTransport } from './client/client-transport.ts'
export { KeyRing } from './security/key-ring.ts'
export { afterStep, type KeyState, type KeyStep } from './security/key-rotation.machine.ts'
export {
  MESH_KEY_FILE,
  newMeshKey,
  readMeshKey,
  readMeshKeyFile,
  replaceMeshKeyFile,
  writeMeshKey,
} from './security/mesh-key.ts'
