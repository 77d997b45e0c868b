import { invalidOption } from '../../base/errors.ts'
import { hostAndPort, parseHttpAddress } from '../../web/http-address.ts'

/** Where a peer listens when it is given a host without a port. */
export const PEER_PORT = 4001

/**
 * Reads `--listen` of `up` and `join`: a host, with or without a port.
 * @param index peers of one machine take consecutive ports
 * @throws CONFIG_INVALID
 */
export function listenAddress(text: string, index = 0): string {
  // `--http` reads a lone port as loopback, which is never what is meant here.
  if (/^\d+$/.test(text)) throw invalidOption('--listen', `it needs a host, such as 0.0.0.0:${text}`)
  const { host, port = PEER_PORT } = parseHttpAddress(text, '--listen')
  return hostAndPort(host, port === 0 ? 0 : port + index)
}
