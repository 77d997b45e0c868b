import { someNames, type JobView } from '../../node/control.ts'
import { humanMs } from '../../base/units.ts'

/** A peer is named if its tasks waited for this share of their run time, and for this long in all. */
const WAIT_SHARE_MIN = 0.25
const WAIT_MIN_MS = 1_000

/** Names the peers whose main thread limited a job, and the remedy. Empty if there are none. */
export function mainThreadLines({ peers }: JobView, nameOf: (peer: string) => string): string[] {
  const limited = peers.filter(
    ({ mainThreadWaitMs, taskMs }) => mainThreadWaitMs >= Math.max(WAIT_MIN_MS, WAIT_SHARE_MIN * taskMs),
  )
  if (limited.length === 0) return []
  const names = someNames(limited.map(({ peer }) => nameOf(peer)))
  const waitMs = limited.reduce((sum, { mainThreadWaitMs }) => sum + mainThreadWaitMs, 0)
  return [
    `  on ${names}, tasks waited for ${humanMs(waitMs)} in all while the peer's main thread was saturated`,
    '  all data between peers passes that thread: run more peers on each machine (--peers of `shoal join` or `shoal up`)',
  ]
}
