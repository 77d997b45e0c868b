import { invalidOption } from '../base/index.ts'
import { HTTP_SERVER } from './config.ts'

/** Where to serve HTTP. Without a port: at the first free one. */
export interface HttpAddress {
  host: string
  port?: number
}

/** Reads `10.0.0.1:4040`, `[::1]:4040`, `0.0.0.0` or `4040`. @throws CONFIG_INVALID */
export function parseHttpAddress(text: string, option = '--http'): HttpAddress {
  const isPort = /^\d+$/.test(text)
  // With a custom scheme, URL neither drops port 80 as the default nor parses 4040 as an IPv4 address.
  const url = URL.parse(`shoal://${isPort ? `${HTTP_SERVER.host}:${text}` : text}`)
  if (url !== null && url.hostname !== '' && url.href === `shoal://${url.host}`) {
    const host = url.hostname.replaceAll(/[[\]]/g, '')
    return url.port === '' ? { host } : { host, port: Number(url.port) }
  }
  const reason = `${JSON.stringify(text)} is not an address such as 10.0.0.1:4040, with or without its port`
  throw invalidOption(option, reason)
}

/** Formats a URL authority: `10.0.0.1:4040`, `[::1]:4040`. */
export function hostAndPort(host: string, port: number): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`
}
