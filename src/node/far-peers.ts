import { isLoopback } from '../net/client.ts'

/** Where a member is: its host label and its addresses. */
export interface Place {
  labels: { host: string }
  addresses: readonly string[]
}

/**
 * True when the other member is on another machine, so that it pays to compress what goes there. Peers of `shoal up`
 * have host labels of their own, to have copies spread over them. So a member that can only be reached on this
 * machine counts as near, whatever its label.
 */
export function isFar(self: Place | undefined, other: Place | undefined): boolean {
  if (self === undefined || other === undefined || self.labels.host === other.labels.host) return false
  return !other.addresses.every(isLoopback)
}
