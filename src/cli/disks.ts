import type { PeerVitals } from '../node/control.ts'

/** The bytes of copies, and the room beside them. The free bytes of a disk that several peers share count once. */
export function diskTotals(stores: readonly PeerVitals['store'][]): { usedBytes: number; freeBytes: number } {
  const free = new Map<string | number, number>()
  for (const [index, { disk = index, freeBytes }] of stores.entries()) free.set(disk, freeBytes)
  return {
    usedBytes: stores.reduce((sum, { usedBytes }) => sum + usedBytes, 0),
    freeBytes: [...free.values()].reduce((sum, bytes) => sum + bytes, 0),
  }
}
