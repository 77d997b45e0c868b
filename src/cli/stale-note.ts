import type { AsOf } from '../dht/index.ts'
import { humanMs } from './terminal/units.ts'

/** Says how old a stale answer may be. */
export function staleNote({ index, ageMs }: AsOf): string {
  const heard =
    ageMs === undefined
      ? 'which has not caught up with a leader since it began'
      : `which last heard a leader with a majority ${humanMs(ageMs)} ago`
  return `read as of log entry ${index} of this peer, ${heard}; there may be newer`
}
