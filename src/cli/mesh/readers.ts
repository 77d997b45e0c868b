import { randomBytes } from 'node:crypto'
import { invalidOption, ShoalError } from '../../base/index.ts'
import { findMesh } from '../../node/control.ts'
import {
  connectReaderAdmin,
  PATTERNS_MAX,
  READER_NAME,
  TIMEOUT_MAX_MS,
  type ReaderAdmin,
} from '../../node/readers.ts'
import { DATABASES, type Dialect } from '../../postgres/config.ts'
import { userOf } from '../../postgres/login.ts'
import { verifierOf } from '../../postgres/scram.ts'
import { accessToken, type Grant } from '../../web/access-token.ts'
import { attached, withConnection } from '../attached.ts'
import { connectOptions, type Settings } from '../settings.ts'
import { table } from '../terminal/table.ts'
import { note, print, printJson } from '../terminal/terminal.ts'

interface UrlOptions {
  allPeers?: boolean
  dialect?: Dialect
}

const NO_LISTENER =
  'no peer serves PostgreSQL clients: restart the peers with --postgres, as in `shoal down; shoal up --postgres`'

/** `shoal postgres url` */
export async function showPostgresUrl(
  { expires, ...options }: UrlOptions & { expires?: number },
  settings: Settings,
): Promise<void> {
  const { meshKey } = await findMesh(connectOptions(settings))
  const grant: Grant = { scope: 'read', ...(expires !== undefined && { expiresMs: Date.now() + expires }) }
  const user = userOf(grant)
  const password = accessToken(meshKey, grant)
  const url = await urlFor(user, password, options, settings)
  if (url === undefined) throw invalidOption('--postgres', NO_LISTENER)
  if (settings.json) return printJson({ url, user, password })
  print(url)
}

/** `shoal reader add` */
export async function addReader(
  name: string,
  options: UrlOptions & { tables: string; timeout?: number },
  settings: Settings,
): Promise<void> {
  if (!READER_NAME.test(name))
    throw invalidOption(
      'name',
      'the name of a reader has up to 63 lower-case letters, digits, _ and -, and begins with a letter',
    )
  const tables = patternsOf(options.tables)
  const { timeout: timeoutMs } = options
  if (timeoutMs !== undefined && timeoutMs > TIMEOUT_MAX_MS)
    throw invalidOption('--timeout', 'it is at most 24d')
  const password = randomBytes(16).toString('hex')
  const reader = {
    name,
    tables,
    verifier: await verifierOf(password),
    ...(timeoutMs !== undefined && { timeoutMs }),
  }
  const url = await urlFor(name, password, options, settings)
  const type = timeoutMs === undefined ? 'add-reader' : 'add-reader-with-timeout'
  await withAdmin(settings, admin => admin.change({ type, reader }))
  if (settings.json) return printJson({ name, tables, timeoutMs, password, url })
  print(url ?? `${name}:${password}`)
  note('The password is shown only this once.')
  if (url === undefined) note(`It works for SQL over HTTP, but ${NO_LISTENER}`)
}

/** `shoal reader list` */
export async function showReaders(settings: Settings): Promise<void> {
  const readers = await withAdmin(settings, admin => admin.list())
  if (settings.json) printJson(readers)
  else if (readers.length === 0) print('there are no readers')
  else
    print(
      table(readers, [
        ['NAME', ({ name }) => name],
        ['TABLES', ({ tables }) => tables.join(',')],
        ['TIMEOUT', ({ timeoutMs }) => (timeoutMs === undefined ? '' : `${timeoutMs / 1000}s`)],
      ]),
    )
}

/** `shoal reader remove` */
export async function removeReader(name: string, settings: Settings): Promise<void> {
  await withAdmin(settings, async admin => {
    if (!(await admin.list()).some(reader => reader.name === name))
      throw new ShoalError(
        'NOT_FOUND',
        { path: name },
        `there is no reader ${name}: \`shoal reader list\` shows them`,
      )
    await admin.change({ type: 'remove-reader', name })
  })
  if (settings.json) printJson({ removed: name })
  else print(`removed ${name}; its connections end within seconds`)
}

function patternsOf(list: string): string[] {
  const patterns = list.split(',').map(pattern => pattern.trim().replace(/^public\./, ''))
  const invalid = patterns.find(pattern => !/^[^/\\:.[\]{}]{1,200}$/.test(pattern))
  if (invalid !== undefined)
    throw invalidOption(
      '--tables',
      `"${invalid}" is not the name of a table or view, or a pattern with * and ?`,
    )
  if (patterns.length > PATTERNS_MAX)
    throw invalidOption('--tables', `a reader has at most ${PATTERNS_MAX} names or patterns`)
  return patterns
}

/** The attached peer comes first. Undefined if no peer listens. */
async function urlFor(
  user: string,
  password: string,
  { allPeers = false, dialect = 'postgres' }: UrlOptions,
  settings: Settings,
): Promise<string | undefined> {
  const { status, peers } = await attached(settings, (mesh, signal) => mesh.report({ signal }))
  const ordered = peers.toSorted(
    (a, b) => Number(b.peerId === status.peerId) - Number(a.peerId === status.peerId),
  )
  const urls = ordered.flatMap(({ vitals }) => URL.parse(vitals?.postgres ?? '') ?? [])
  const [first] = urls
  if (first === undefined) return undefined
  const hosts = allPeers ? urls.map(({ host }) => host).join(',') : first.host
  return `postgresql://${user}:${password}@${hosts}/${DATABASES[dialect]}${first.search}`
}

function withAdmin<T>(settings: Settings, work: (admin: ReaderAdmin) => Promise<T>): Promise<T> {
  return withConnection(connectReaderAdmin, 'shoal reader', settings, work)
}
