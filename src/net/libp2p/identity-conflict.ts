import { type Logger, ShoalError, type PeerId } from '../../base/index.ts'
import type { Path } from './peer-paths.ts'
import type { ProcessInstance } from '../hello.ts'

/** The paths that belong to another process with the newcomer's identity. */
export function conflictingPaths(newcomer: Path, present: readonly Path[]): Path[] {
  const { run } = newcomer.hello
  return present.filter(
    ({ hello }) => run !== undefined && hello.run !== undefined && hello.run.id !== run.id,
  )
}

/**
 * Resolves a conflict between two processes with one peer id, and closes the loser's channels. Usually the first has
 * just died, and its connection is half open. If it is alive, a data directory was copied: the younger process is
 * refused, or each could break the other's promises.
 */
export async function resolveIdentityConflict(
  newcomer: Path,
  rivals: readonly Path[],
  { timeoutMs, logger }: { timeoutMs: number; logger: Logger },
): Promise<void> {
  const alive = await Promise.all(rivals.map(({ channel }) => channel.isAlive(timeoutMs)))
  const rival = rivals[alive.indexOf(true)]
  if (rival === undefined) {
    for (const { channel } of rivals) channel.abortSilent(timeoutMs)
    return
  }
  const { peer, hello } = newcomer
  const isNewcomer = isYounger(hello.run!, rival.hello.run!)
  const addressOf = ({ connection }: Path): string => connection.remoteAddr.toString()
  const staying = addressOf(isNewcomer ? rival : newcomer)
  const going = addressOf(isNewcomer ? newcomer : rival)
  logger.warn(
    { peer, name: hello.name, staying, going },
    `two processes have the same identity, that of ${hello.name}: the one at ${going} is turned away. Is its data directory a copy?`,
  )
  for (const { channel } of isNewcomer ? [newcomer] : rivals) channel.refuse(identityTaken(peer, staying))
}

/** The younger of two live processes loses, since it is usually the copy. */
function isYounger(run: ProcessInstance, other: ProcessInstance): boolean {
  return run.startedMs === other.startedMs ? run.id > other.id : run.startedMs > other.startedMs
}

/** The error sent to the losing process. */
function identityTaken(peer: PeerId, address: string): ShoalError<'IDENTITY_TAKEN'> {
  return new ShoalError(
    'IDENTITY_TAKEN',
    { peer, address },
    `the identity of this peer is already in use, by a process at ${address}: the data directory is a copy, as in a machine image. ` +
      'Start with an empty data directory to join as a new peer, or stop the other process to move the peer here.',
  )
}
