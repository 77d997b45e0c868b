import type { PeerStatus } from '../node/index.ts'
import { HTTP_SERVER } from './config.ts'
import { text, type Route, type RouteParts } from './route.ts'

/** For load balancers and container engines, which have no token: they hear a word, and why not. */
export function healthRoutes({ mesh }: RouteParts): Route[] {
  let cached: { atMs: number; status: Promise<PeerStatus> } | undefined
  const recent = async (): Promise<PeerStatus> => {
    const nowMs = performance.now()
    if (cached === undefined || nowMs - cached.atMs > HTTP_SERVER.readyAgeMs)
      cached = { atMs: nowMs, status: mesh.status() }
    return await cached.status
  }
  return [
    // The page of another peer asks this, to find one that lives.
    { method: 'GET', path: '/healthz', open: true, handle: () => allowCrossOrigin(text('ok')) },
    {
      method: 'GET',
      path: '/readyz',
      open: true,
      handle: async () => {
        const why = whyNotReady(await recent())
        return allowCrossOrigin(why === undefined ? text('ready') : text(why, 503))
      },
    },
  ]
}

function allowCrossOrigin(reply: ReturnType<typeof text>): ReturnType<typeof text> {
  return { ...reply, headers: { ...reply.headers, 'cross-origin-resource-policy': 'cross-origin' } }
}

/** Undefined when the peer takes part in a mesh that has a leader. */
export function whyNotReady({ leader, members, peerId }: PeerStatus): string | undefined {
  if (leader === undefined) return 'no peer leads'
  const state = members.find(member => member.peerId === peerId)?.state
  return state === 'up' ? undefined : 'this peer is no member yet'
}
