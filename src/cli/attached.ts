import type { AsOf } from '../dht/index.ts'
import type { ControlConnectOptions, MeshOperations } from '../node/control.ts'
import type { Mesh } from '../node/index.ts'
import { connectOptions, type Settings } from './settings.ts'
import { interruptible } from './terminal/interrupt.ts'
import { note } from './terminal/terminal.ts'
import { humanMs } from '../base/units.ts'

/** Attaches to the mesh, does the work, and detaches. Ctrl-C aborts the signal. */
export async function attached<T>(
  settings: Settings,
  work: (mesh: MeshOperations, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const { connectControl } = await import('../node/control.ts')
  return await withConnection(connectControl, 'shoal', settings, work)
}

/** Like `attached`, for commands that run jobs. It is separate because the RDD modules double the load time. */
export async function attachedToCompute<T>(
  settings: Settings,
  work: (mesh: Mesh, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const { connect } = await import('../node/index.ts')
  return await withConnection(connect, 'shoal run', settings, work)
}

/** As `attached`, with any function that connects. */
export async function withConnection<M extends AsyncDisposable, T>(
  open: (options: ControlConnectOptions) => Promise<M>,
  name: string,
  settings: Settings,
  work: (mesh: M, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  return await interruptible(async signal => {
    let oldest: AsOf | undefined
    let hasWaited = false
    const onWaiting = (): void => {
      if (!hasWaited) note('waiting for a leader …')
      hasWaited = true
    }
    const mesh = await open({
      ...connectOptions(settings),
      name,
      ...(settings.wait ? { onWaiting } : { waitMs: 0 }),
      onStale: asOf => {
        if (oldest === undefined || ageOf(asOf) > ageOf(oldest)) oldest = asOf
      },
      signal,
    })
    try {
      return await work(mesh, signal)
    } finally {
      if (oldest !== undefined) note(staleNote(oldest))
      await mesh[Symbol.asyncDispose]()
    }
  })
}

/** Says how old a stale answer may be. */
export function staleNote({ index, ageMs }: AsOf): string {
  const heard =
    ageMs === undefined
      ? 'which has not caught up with a leader since it started'
      : `which last heard a leader with a majority ${humanMs(ageMs)} ago`
  return `read as of log entry ${index} of this peer, ${heard}; the result may be stale`
}

/** The age of an answer. It is unknown when the peer has heard no leader since it started. */
function ageOf({ ageMs = Infinity }: AsOf): number {
  return ageMs
}

/** Maps peer ids to names. A former member is shown by the end of its id. */
export async function peerNames(
  mesh: Pick<MeshOperations, 'status'>,
  signal: AbortSignal,
): Promise<(peer: string) => string> {
  const { members } = await mesh.status({ signal })
  const names = new Map(members.map(({ peerId, name }) => [peerId, name]))
  return peer => names.get(peer) ?? peer.slice(-6)
}
