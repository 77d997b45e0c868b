import { resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { hostAndPort, parseHttpAddress } from '../../../web/http-address.ts'
import { listenAddress } from '../../peer/listen-address.ts'
import { shifted } from '../../peer/machine-shares.ts'
import { flagsByOption, LASTING_OPTIONS, type StartRecord } from '../../peer/start-record.ts'

/** The options of a start record are passed on to each peer that `up` starts. */
export interface UpOptions extends Partial<Omit<StartRecord, 'temporary'>> {
  /** How many permanent peers run. */
  peers?: number
  /** How many temporary peers run beside them. */
  temporary?: number
  dir?: string
  foreground?: boolean
}

/** A local peer before `up` starts any. */
interface KnownPeer {
  name: string
  isRunning: boolean
  isTemporary: boolean
  lastStart: StartRecord | undefined
}

/** Peers on one machine take consecutive ports. */
export function optionsOfPeer(
  { temporary: _count, ...options }: UpOptions,
  index: number,
): Partial<StartRecord> {
  const { http, postgres, listen, packages } = options
  return {
    ...options,
    ...(http !== undefined && { http: httpOf(http, index) }),
    ...(postgres !== undefined && { postgres: shifted(postgres, index, '--postgres') }),
    ...(listen !== undefined && { listen: listenAddress(listen, index) }),
    ...(packages !== undefined && { packages: resolve(packages) }),
  }
}

/** A temporary peer takes no fixed port, which a permanent peer that is added later would need. */
export function optionsOfTemporary(options: UpOptions): Partial<StartRecord> {
  const { http, listen, postgres: _address, postgresCert: _cert, postgresKey: _key, ...rest } = options
  return {
    ...optionsOfPeer(rest, 0),
    temporary: true,
    ...(http !== undefined && { http: false }),
    ...(listen !== undefined && { listen: hostAndPort(parseHttpAddress(listen, '--listen').host, 0) }),
  }
}

function httpOf(http: string | false, index: number): string | false {
  if (http === false) return false
  const { host, port = 0 } = parseHttpAddress(http)
  return port === 0 ? http : hostAndPort(host, port + index)
}

/** Names the given options that running peers lack, and the earlier options that restarted peers lose. */
export function optionWarnings(options: UpOptions, peers: readonly KnownPeer[]): string[] {
  const ignored: { name: string; flag: string }[] = []
  const lost: typeof ignored = []
  for (const [index, { name, isRunning, isTemporary, lastStart = {} }] of peers.entries()) {
    const given = flagsByOption(isTemporary ? optionsOfTemporary(options) : optionsOfPeer(options, index))
    const before = flagsByOption({ ...lastStart, ...(isTemporary && { temporary: true }) })
    if (isRunning) {
      for (const [option, words] of given)
        if (!isDeepStrictEqual(words, before.get(option))) ignored.push({ name, flag: words[0]! })
      continue
    }
    // A record has the number of workers even if that was the default.
    for (const option of [...given.keys(), ...LASTING_OPTIONS, 'workers']) before.delete(option)
    for (const words of before.values()) lost.push({ name, flag: words[0]! })
  }
  const byFlag = (found: typeof ignored, text: (flag: string, names: string) => string): string[] =>
    Array.from(
      Map.groupBy(found, ({ flag }) => flag),
      ([flag, own]) => text(flag, own.map(({ name }) => name).join(', ')),
    )
  return [
    ...byFlag(
      ignored,
      (flag, names) =>
        `${flag} does not change the peers that already ran (${names}): stop them with \`shoal stop NAME\` or \`shoal down\` first`,
    ),
    ...byFlag(
      lost,
      (flag, names) =>
        `${flag} of the last start no longer applies to ${names}: to keep it, run \`shoal down\`, and \`shoal up\` with that option`,
    ),
  ]
}
