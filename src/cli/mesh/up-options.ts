import { resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { hostAndPort, parseHttpAddress } from '../../web/http-address.ts'
import { listenAddress } from '../peer/listen-address.ts'
import { shifted } from '../peer/machine-shares.ts'
import { flagsByOption, PLACEMENT_OPTIONS, type StartRecord } from '../peer/start-record.ts'

/** The options of a start record are passed on to each peer that `up` starts. */
export interface UpOptions extends Partial<StartRecord> {
  peers?: number
  dir?: string
  foreground?: boolean
}

/** A local peer before `up` starts any. */
interface KnownPeer {
  name: string
  isRunning: boolean
  lastStart: StartRecord | undefined
}

/** Peers on one machine take consecutive ports. */
export function optionsOfPeer(options: UpOptions, index: number): Partial<StartRecord> {
  const { http, postgres, listen, packages } = options
  return {
    ...options,
    ...(http !== undefined && { http: httpOf(http, index) }),
    ...(postgres !== undefined && { postgres: shifted(postgres, index, '--postgres') }),
    ...(listen !== undefined && { listen: listenAddress(listen, index) }),
    ...(packages !== undefined && { packages: resolve(packages) }),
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
  for (const [index, { name, isRunning, lastStart = {} }] of peers.entries()) {
    const given = flagsByOption(optionsOfPeer(options, index))
    const before = flagsByOption(lastStart)
    if (isRunning) {
      for (const [option, words] of given)
        if (!isDeepStrictEqual(words, before.get(option))) ignored.push({ name, flag: words[0]! })
      continue
    }
    // A record has the number of workers even if that was the default.
    for (const option of [...given.keys(), ...PLACEMENT_OPTIONS, 'workers']) before.delete(option)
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
