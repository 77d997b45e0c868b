import { isLoopback } from '../../net/client.ts'
import type { MeshOperations } from './mesh-control.ts'

/** The answer only decides how rows travel, so an old one will do. */
const KNOWN_MS = 60_000

/** Makes the function that tells whether all peers listen on loopback only. It never rejects. */
export function oneMachine(control: Pick<MeshOperations, 'status'>): () => Promise<boolean> {
  let known: { answer: Promise<boolean>; atMs: number } | undefined
  return () => {
    if (known === undefined || performance.now() - known.atMs > KNOWN_MS) {
      const answer = control.status().then(
        ({ members }) => members.every(({ addresses }) => addresses.every(isLoopback)),
        () => false,
      )
      known = { answer, atMs: performance.now() }
    }
    return known.answer
  }
}
