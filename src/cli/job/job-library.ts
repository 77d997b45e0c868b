import { connect as connectAnywhere, type ConnectOptions, type Mesh } from '../../index.ts'

/** What `'shoal'` resolves to under `shoal run`: the library, with a `connect` that reports each mesh to the CLI. */
export * from '../../index.ts'

let onMesh: (mesh: Mesh) => void = () => {}
let defaults: ConnectOptions = {}

export async function connect(options: ConnectOptions = {}): Promise<Mesh> {
  const mesh = await connectAnywhere({ ...defaults, ...options })
  onMesh(mesh)
  return mesh
}

/** Internal to the CLI: registers the listener and the default options for each mesh that a job opens. */
export function watchMeshes(options: ConnectOptions, listener: (mesh: Mesh) => void): void {
  defaults = options
  onMesh = listener
}
