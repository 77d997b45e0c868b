import { someNames, type JobView } from '../../node/control.ts'

/** A peer is named if its tasks waited for this share of their time, and for this long in all. */
const WAIT_SHARE_MIN = 0.25
const WAIT_MIN_MS = 1_000

/** Names the peers whose main thread limited a job, and the remedy. Empty if there are none. */
export function mainThreadLines({ peers }: JobView, nameOf: (peer: string) => string): string[] {
  const limited = peers.filter(
    ({ mainThreadWaitMs, taskMs }) => mainThreadWaitMs >= Math.max(WAIT_MIN_MS, WAIT_SHARE_MIN * taskMs),
  )
  if (limited.length === 0) return []
  const sum = (key: 'mainThreadWaitMs' | 'taskMs'): number =>
    limited.reduce((total, peer) => total + peer[key], 0)
  const names = someNames(limited.map(({ peer }) => nameOf(peer)))
  const percent = Math.round((100 * sum('mainThreadWaitMs')) / sum('taskMs'))
  return [
    `  on ${names}, tasks waited for ${percent} % of their time while the peer's main thread was saturated`,
    '  all data between peers passes that thread: run more peers on each machine (--peers of `shoal join` or `shoal up`)',
  ]
}
