import { resolve } from 'node:path'
import { ShoalError } from '../../base/errors.ts'
import { findMesh } from '../../node/control.ts'
import { loginTicket, accessToken, type Grant } from '../../web/access-token.ts'
import { attached } from '../attached.ts'
import { writeHadoopToken } from './hadoop-token-file.ts'
import { connectOptions, type Settings } from '../settings.ts'
import { note, print, printJson } from '../terminal/terminal.ts'

/** `shoal open`. @throws UNREACHABLE when there is no such peer, or it serves no HTTP */
export async function openWebUi(
  peer: string | undefined,
  { print: isPrinted = false }: { print?: boolean },
  settings: Settings,
): Promise<void> {
  const { meshKey } = await findMesh(connectOptions(settings))
  const url = await attached(settings, async (mesh, signal) => {
    const { status, peers } = await mesh.report({ signal })
    const wanted = peer ?? status.name
    const found = peers.find(({ name }) => name === wanted)
    if (found?.vitals?.http !== undefined) return found.vitals.http
    const why =
      found === undefined
        ? `no live peer is called ${wanted}; there are ${peers.map(({ name }) => name).join(', ')}`
        : `${wanted} serves no HTTP: it was started with --no-http, or its port is taken (see its log)`
    throw new ShoalError('UNREACHABLE', { peer: wanted }, why)
  })
  if (settings.json) printJson({ url, token: accessToken(meshKey) })
  else await browse(url, meshKey, isPrinted)
}

/** Opens a URL of the web UI in the browser, or prints it with the token where there is none. */
export async function browse(url: string, meshKey: Uint8Array, isPrinted = false): Promise<void> {
  const address = (token: string): string => `${url}?token=${token}`
  if (isPrinted || !hasBrowser()) print(address(accessToken(meshKey)))
  else {
    const { default: open } = await import('open')
    // Other users can read a process's arguments, so the browser gets only a single-use ticket.
    const browser = await open(address(loginTicket(meshKey, Date.now())))
    browser.on('error', () => note(`no browser could be started; open ${address(accessToken(meshKey))}`))
    print(`${url} opens in the browser`)
  }
}

export interface TokenOptions {
  scope?: 'metrics' | 'read'
  /** The lifetime in milliseconds. */
  expires?: number
  hadoop?: string
  address?: string[]
}

/** `shoal token` */
export async function showToken(
  { scope, expires, hadoop: file, address = [] }: TokenOptions,
  settings: Settings,
): Promise<void> {
  const { meshKey } = await findMesh(connectOptions(settings))
  const grant: Grant | undefined = scope && {
    scope,
    ...(expires !== undefined && { expiresMs: Date.now() + expires }),
  }
  const token = accessToken(meshKey, grant)
  if (file === undefined) {
    if (settings.json) printJson({ token, ...grant })
    else print(token)
    return
  }
  const { peers } = await attached(settings, (mesh, signal) => mesh.report({ signal }))
  const servers = peers.flatMap(({ vitals }) => vitals?.http?.split('/')[2] ?? [])
  const addresses = [...servers, ...address]
  await writeHadoopToken(file, token, addresses)
  if (settings.json) printJson({ file: resolve(file), addresses })
  else
    print(`${resolve(file)} has the token for ${addresses.join(', ')}: name it in HADOOP_TOKEN_FILE_LOCATION`)
}

/** False over SSH, and on Linux without a display. */
function hasBrowser(): boolean {
  const { env, platform } = process
  if (env['SSH_CONNECTION'] !== undefined) return false
  const isDisplayed = [env['DISPLAY'], env['WAYLAND_DISPLAY'], env['WSL_DISTRO_NAME']].some(
    value => value !== undefined && value !== '',
  )
  return platform !== 'linux' || isDisplayed
}
