import type { OtherServers } from '../../api/api-types.ts'
import { setQueryParam } from './address.ts'
import { setPreference, preference, PREFERENCES } from './preferences.ts'

export const PROBE_TIMEOUT_MS = 3_000

/** The current view's URL on the first other peer that responds, or undefined if none is reachable. */
export async function findFailoverUrl(
  { doors, ticket }: OtherServers,
  from: string,
): Promise<URL | undefined> {
  const probes = doors
    .flatMap(({ url }) => reachableUrls(url))
    .map(async server => {
      await fetch(new URL('/healthz', server), {
        mode: 'no-cors',
        signal: AbortSignal.timeout(PROBE_TIMEOUT_MS),
      })
      return server
    })
  const there = await Promise.any(probes).catch(() => undefined)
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

/**
 * Applies the preferences that a failover passed in the URL, and cleans the URL. @returns the previous peer's name, if
 * any
 */
export function restoreAfterFailover(): string | undefined {
  const brought = new URLSearchParams(location.hash.slice(1))
  for (const name of PREFERENCES) setPreference(name, brought.get(name) ?? preference(name))
  history.replaceState(null, '', location.href.replace(/#.*/, ''))
  setQueryParam('token', undefined)
  return brought.get('from') ?? undefined
}

/**
 * A loopback URL is usable only on that machine. `localhost` is preserved, because the cookie is scoped to the host
 * name.
 */
function reachableUrls(url: string | undefined): URL[] {
  if (url === undefined || !URL.canParse(url)) return []
  const server = new URL(url)
  if (isLoopback(server) && !isLoopback(location)) return []
  if (server.hostname === '127.0.0.1' && location.hostname === 'localhost') server.hostname = 'localhost'
  return server.origin === location.origin ? [] : [server]
}

function isLoopback({ hostname }: { hostname: string }): boolean {
  return /^(?:127\.[\d.]+|localhost|\[::1\])$/.test(hostname)
}
