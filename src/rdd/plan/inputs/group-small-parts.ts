import { SMALL_PARTS } from '../../config.ts'

/**
 * Groups adjacent small parts, since a task costs more than reading a small file. A few parts stay separate, because
 * load balancing needs more tasks than workers.
 * @param least The minimum number of groups.
 */
export function groupSmallParts<Part>(
  parts: readonly Part[],
  bytesOf: (part: Part) => number,
  least = 1,
): [Part, ...Part[]][] {
  const groupsMin = Math.max(SMALL_PARTS.ungroupedMax, least)
  if (parts.length <= groupsMin) return parts.map(part => [part])
  const costOf = (part: Part): number => bytesOf(part) + SMALL_PARTS.openBytes
  const share = parts.reduce((sum, part) => sum + costOf(part), 0) / groupsMin
  const groupBytesMax = Math.min(share, SMALL_PARTS.groupBytes)
  const groups: [Part, ...Part[]][] = []
  let cost = 0
  for (const part of parts) {
    cost += costOf(part)
    const open = groups.at(-1)
    if (open !== undefined && cost <= groupBytesMax) open.push(part)
    else {
      groups.push([part])
      cost = costOf(part)
    }
  }
  return groups
}
