import { distance } from 'fastest-levenshtein'

/** Levenshtein distance from 0 to 1, without regard to case. A name that is part of the other counts as closer. */
export function nameDistance(given: string, valid: string): number {
  const [a, b] = [given.toLowerCase(), valid.toLowerCase()]
  const share = distance(a, b) / Math.max(a.length, b.length)
  return a.length > 2 && (a.includes(b) || b.includes(a)) ? share / 2 : share
}
