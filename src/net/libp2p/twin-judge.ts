import type { Logger } from '../../base/index.ts'
import { identityTaken, isYounger } from '../twins.ts'
import type { Path } from './peer-paths.ts'

/** The paths that belong to another process with the newcomer's identity. */
export function rivalsOf(newcomer: Path, present: readonly Path[]): Path[] {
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
export async function judgeTwins(
  newcomer: Path,
  rivals: readonly Path[],
  { timeoutMs, logger }: { timeoutMs: number; logger: Logger },
): Promise<void> {
  const alive = await Promise.all(rivals.map(({ channel }) => channel.isAlive(timeoutMs)))
  const rival = rivals[alive.indexOf(true)]
  if (rival === undefined) {
    for (const { channel } of rivals) channel.giveUpSilent(timeoutMs)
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
