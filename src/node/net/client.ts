/** What clients need of this folder: no libp2p. */
export { asMultiaddr, isAddress } from './address-text.ts'
export { dialFirst } from './dial-first.ts'
export { ClientTransport } from './client-transport.ts'
export { KeyRing } from './key-ring.ts'
export { afterStep, type KeyState, type KeyStep } from './key-rotation.machine.ts'
export {
  MESH_KEY_FILE,
  newMeshKey,
  readMeshKey,
  readMeshKeyFile,
  replaceMeshKeyFile,
  writeMeshKey,
} from './mesh-key.ts'
