/** Levenshtein distance from 0 to 1, without regard to case. A name that is part of the other counts as closer. */
export function nameDistance(given: string, valid: string): number {
  const [a, b] = [given.toLowerCase(), valid.toLowerCase()]
  let row = Array.from({ length: b.length + 1 }, (_, j) => j)
  for (let i = 0; i < a.length; i++) {
    const next = [i + 1]
    for (let j = 0; j < b.length; j++)
      next.push(Math.min(next[j]! + 1, row[j + 1]! + 1, row[j]! + (a[i] === b[j] ? 0 : 1)))
    row = next
  }
  const share = row[b.length]! / Math.max(a.length, b.length)
  return a.length > 2 && (a.includes(b) || b.includes(a)) ? share / 2 : share
}
