import { connect as connectAnywhere, type ConnectOptions, type Mesh } from '../../index.ts'

/** What `'shoal'` resolves to under `shoal run`: the library, with a `connect` that reports each mesh to the CLI. */
export * from '../../index.ts'

let onMesh: (mesh: Mesh) => void = () => {}

export async function connect(options: ConnectOptions = {}): Promise<Mesh> {
  const mesh = await connectAnywhere(options)
  onMesh(mesh)
  return mesh
}

/** Internal to the CLI: registers the listener for each mesh that a job opens. */
export function watchMeshes(listener: (mesh: Mesh) => void): void {
  onMesh = listener
}
