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
 * A second process says that it is this peer. As a rule the first one has just died, and its connection does not know it
 * yet. When it lives, somebody has copied a data directory: then the younger process has to go, or each would undo what
 * the other one promised. Closes the channels of the one that goes.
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
