import type { PeerVitals } from '../node/control.ts'

/** Total replica bytes and free space. A disk that several peers share counts once. */
export function diskTotals(stores: readonly PeerVitals['store'][]): { usedBytes: number; freeBytes: number } {
  const free = new Map<string | number, number>()
  for (const [index, { disk = index, freeBytes }] of stores.entries()) free.set(disk, freeBytes)
  return {
    usedBytes: stores.reduce((sum, { usedBytes }) => sum + usedBytes, 0),
    freeBytes: [...free.values()].reduce((sum, bytes) => sum + bytes, 0),
  }
}
