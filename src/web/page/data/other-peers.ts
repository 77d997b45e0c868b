import type { OtherDoors } from '../../api/api-types.ts'
import { noteInAddress } from './address.ts'
import { prefer, preference, PREFERENCES } from './preferences.ts'

/** How long a door may take to say that it is there. */
export const KNOCK_MS = 3_000

/** The address of this very view at the first other peer that answers; undefined when the browser reaches none. */
export async function viewElsewhere({ doors, ticket }: OtherDoors, from: string): Promise<URL | undefined> {
  const knocks = doors
    .flatMap(({ url }) => asReached(url))
    .map(async door => {
      await fetch(new URL('/healthz', door), { mode: 'no-cors', signal: AbortSignal.timeout(KNOCK_MS) })
      return door
    })
  const there = await Promise.any(knocks).catch(() => undefined)
  if (there === undefined) return undefined
  there.pathname = location.pathname
  there.search = location.search
  // The cookie holds for all ports of a host.
  if (ticket !== undefined && there.hostname !== location.hostname) there.searchParams.set('token', ticket)
  there.hash = new URLSearchParams([
    ['from', from],
    ...PREFERENCES.map(name => [name, preference(name)]),
  ]).toString()
  return there
}

/** Takes what the page of another peer sent along out of the address. @returns the name of that peer, if there was one */
export function arrive(): string | undefined {
  const brought = new URLSearchParams(location.hash.slice(1))
  for (const name of PREFERENCES) prefer(name, brought.get(name) ?? preference(name))
  history.replaceState(null, '', location.href.replace(/#.*/, ''))
  noteInAddress('token', undefined)
  return brought.get('from') ?? undefined
}

/** A door on loopback is of use only to a reader on that machine, who keeps the name by which the cookie goes. */
function asReached(url: string | undefined): URL[] {
  if (url === undefined || !URL.canParse(url)) return []
  const door = new URL(url)
  if (isLoopback(door) && !isLoopback(location)) return []
  if (door.hostname === '127.0.0.1' && location.hostname === 'localhost') door.hostname = 'localhost'
  return door.origin === location.origin ? [] : [door]
}

function isLoopback({ hostname }: { hostname: string }): boolean {
  return /^(?:127\.[\d.]+|localhost|\[::1\])$/.test(hostname)
}
