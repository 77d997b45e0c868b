import { byName, humanBytes } from '../../base/units.ts'
import type { DegradedPair } from './connectivity.ts'

/** The most names per line, and the most lines per link state. */
const NAMES_MAX = 6
const LINES_MAX = 4

/**
 * Describes the degraded links in one state. The peer that is in most of them comes first, with all of its links in one
 * line, because it is usually the cause.
 */
export function pairLines(all: readonly DegradedPair[], state: DegradedPair['state']): string[] {
  const lines: string[] = []
  let rest = all.filter(pair => pair.state === state)
  while (rest.length > 0 && lines.length < LINES_MAX) {
    const ends = rest.flatMap(pair => pair.peers.map(name => ({ name, pair })))
    const [name, own] = [...Map.groupBy(ends, end => end.name)].reduce((most, next) =>
      next[1].length > most[1].length ? next : most,
    )
    const pairs = own.map(({ pair }) => pair)
    lines.push(lineOf(name, pairs, state))
    rest = rest.filter(({ peers }) => !peers.includes(name))
  }
  if (rest.length > 0)
    lines.push(`further ${state} pairs: ${rest.length} (\`shoal status --json\` lists all)`)
  return lines
}

function lineOf(name: string, pairs: readonly DegradedPair[], state: DegradedPair['state']): string {
  const others = someNames(pairs.map(({ peers: [a, b] }) => (a === name ? b : a)))
  if (state === 'broken') return `${name} has no connection to ${others}`
  if (state === 'relayed')
    return `${name} reaches ${others} only through a relay (${someNames(pairs.flatMap(({ relay }) => relay ?? []))})`
  const rates = pairs.flatMap(({ bytesPerSecond }) => bytesPerSecond ?? [])
  const rtts = pairs.flatMap(({ rttMs }) => rttMs ?? [])
  const figures = [
    ...(rates.length === 0 ? [] : [`${humanBytes(Math.min(...rates))}/s`]),
    ...(rtts.length === 0 ? [] : [`round trip ${Math.max(...rtts)} ms`]),
  ].join(', ')
  return pairs.length === 1
    ? `${name} has a slow link to ${others} (${figures})`
    : `${name} has slow links to ${others} (worst: ${figures})`
}

/** `p1, p2, p3 and 40 more`. */
export function someNames(names: readonly string[]): string {
  const sorted = [...new Set(names)].sort(byName)
  const shown = sorted.slice(0, NAMES_MAX).join(', ')
  return sorted.length > NAMES_MAX ? `${shown} and ${sorted.length - NAMES_MAX} more` : shown
}
