import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { z } from 'zod'
import { parseJson } from '../../base/fallbacks.ts'
import { resourcesText } from '../../base/resources.ts'
import { resourcesSchema } from '../../base/resources-schema.ts'
import { readMeshRecord, type MeshDirectory } from '../../node/control.ts'

/** The options of a local peer's last start, which `shoal start` reuses. Each is named after its flag of `shoal peer`. */
const record = z.object({
  workers: z.number(),
  /** Host and port. @default loopback */
  listen: z.string().exactOptional(),
  announce: z.array(z.string()).exactOptional(),
  /** @default the host name with `listen`, else the peer's name */
  host: z.string().exactOptional(),
  zone: z.string().exactOptional(),
  /** Counts only until the peer has joined. From then on its data directory has its kind. */
  temporary: z.boolean().exactOptional(),
  /** Milliseconds. */
  notice: z.number().exactOptional(),
  resources: resourcesSchema.exactOptional(),
  tasks: z.enum(['processes', 'threads']).exactOptional(),
  /** Bytes, as are the other sizes. @default based on system memory */
  memory: z.number().exactOptional(),
  cacheMemory: z.number().exactOptional(),
  cacheDisk: z.number().exactOptional(),
  /** Folder to find packages from. @default the one that holds `.shoal` */
  packages: z.string().exactOptional(),
  packagesDisk: z.number().exactOptional(),
  /** Address to serve HTTP at; false: none. @default loopback, at the first free port from 4040 on */
  http: z.union([z.string(), z.literal(false)]).exactOptional(),
  /** Address to serve PostgreSQL clients at. @default none */
  postgres: z.string().exactOptional(),
  /** Absolute paths of PEM files. */
  postgresCert: z.string().exactOptional(),
  postgresKey: z.string().exactOptional(),
  /** Caches the results of queries over HTTP and PostgreSQL's protocol. @default true */
  resultCache: z.boolean().exactOptional(),
  /** Accepts fault injection by `shoal chaos`. */
  allowChaos: z.boolean().exactOptional(),
})
export type StartRecord = z.infer<typeof record>

const lasting = record.pick({
  listen: true,
  announce: true,
  host: true,
  zone: true,
  temporary: true,
  notice: true,
})
/** A peer keeps these when it is started without them. */
export const LASTING_OPTIONS = Object.keys(lasting.shape)

/** Stores and returns the options of a new start. `LASTING_OPTIONS` that it omits stay as they were. */
export async function renewStartRecord(
  directory: MeshDirectory,
  name: string,
  given: StartRecord,
): Promise<StartRecord> {
  const before = lasting.parse((await readStartRecord(directory, name)) ?? {})
  const renewed = record.parse({ ...before, ...given })
  await writeStartRecord(directory, name, renewed)
  return renewed
}

/** The flags that make `shoal peer` run with these options. */
export function flagsOf({
  announce = [],
  resources,
  http,
  resultCache,
  allowChaos,
  temporary,
  notice,
  ...values
}: Partial<StartRecord>): string[] {
  const flags = announce.flatMap(address => ['--announce', address])
  for (const [name, value] of Object.entries(values))
    flags.push(`--${name.replaceAll(/[A-Z]/g, '-$&').toLowerCase()}`, String(value))
  if (resources !== undefined) flags.push('--resources', resourcesText(resources))
  if (http === false) flags.push('--no-http')
  else if (http !== undefined) flags.push('--http', http)
  if (resultCache === false) flags.push('--no-result-cache')
  if (allowChaos === true) flags.push('--allow-chaos')
  if (temporary !== undefined) flags.push(temporary ? '--temporary' : '--no-temporary')
  if (notice !== undefined) flags.push('--notice', `${notice / 1_000}s`)
  return flags
}

/** The flag and value of each option that needs a flag. */
export function flagsByOption(options: Partial<StartRecord>): Map<string, string[]> {
  const flags = new Map<string, string[]>()
  for (const [option, value] of Object.entries(options)) {
    const words = option in record.shape ? flagsOf({ [option]: value }) : []
    if (words.length > 0) flags.set(option, words)
  }
  return flags
}

export async function writeStartRecord(
  directory: MeshDirectory,
  name: string,
  how: StartRecord,
): Promise<void> {
  const path = pathOf(directory, name)
  await mkdir(dirname(path), { recursive: true, mode: 0o700 })
  await writeFile(path, `${JSON.stringify(record.parse(how))}\n`, { mode: 0o600 })
}

/** @returns undefined when it was not started here, or the file is damaged */
export async function readStartRecord(
  directory: MeshDirectory,
  name: string,
): Promise<StartRecord | undefined> {
  const text = await readFile(pathOf(directory, name), 'utf8').catch(() => '')
  const { data } = record.safeParse(parseJson(text))
  if (data === undefined) return undefined
  // The mesh may have refused the change of kind that the last start asked for.
  const { temporary = false, ...rest } = data
  return ((await kindOfMember(directory, name)) ?? temporary) ? { ...rest, temporary: true } : rest
}

/** Whether a local peer is temporary, running or not. */
export async function isTemporary(directory: MeshDirectory, name: string): Promise<boolean> {
  return (await kindOfMember(directory, name)) ?? (await readStartRecord(directory, name))?.temporary === true
}

/** @returns whether the peer is temporary; undefined before it has joined */
async function kindOfMember(directory: MeshDirectory, name: string): Promise<boolean | undefined> {
  const mesh = await readMeshRecord(directory.dataDirectory(name)).catch(() => undefined)
  return mesh === undefined ? undefined : mesh.temporary === true
}

function pathOf(directory: MeshDirectory, name: string): string {
  return join(directory.path, 'start', `${name}.json`)
}
