import { isLoopback } from '../net/client.ts'

export interface PeerLocation {
  labels: { host: string }
  addresses: readonly string[]
}

/**
 * Whether the other member is on another machine, so that compressing traffic to it pays off. The peers of `shoal up`
 * have distinct host labels to spread replicas, so a loopback-only member counts as local whatever its label.
 */
export function isOnOtherHost(self: PeerLocation | undefined, other: PeerLocation | undefined): boolean {
  if (self === undefined || other === undefined || self.labels.host === other.labels.host) return false
  return !other.addresses.every(isLoopback)
}
