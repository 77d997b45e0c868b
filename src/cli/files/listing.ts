import { FileClient, namespaceLs, namespaceUsage, type FileEntry, type Usage } from '../../dht/client.ts'
import { peerNames } from '../attached.ts'
import type { Settings } from '../settings.ts'
import { table } from '../terminal/table.ts'
import { colors, print, printData, printJson, printPath } from '../terminal/terminal.ts'
import { humanBytes, humanTime } from '../../base/units.ts'
import { parseFind } from './find.ts'
import { printable } from '../../base/printable.ts'
import { oneOrAll, withFiles, type FileContext } from './file-context.ts'

export interface ListOptions {
  recursive?: boolean
  /** Shows a directory itself, not its entries. */
  directory?: boolean
  /** Newest first. */
  time?: boolean
  /** Largest first. */
  size?: boolean
  reverse?: boolean
  /** Sizes in bytes. */
  bytes?: boolean
  /** Only the paths, one a line. */
  pathsOnly?: boolean
}

/** `shoal fs ls`. */
export async function list(
  args: readonly string[],
  options: ListOptions,
  { fs, json, reading, expandAll, walk }: FileContext,
): Promise<void> {
  const patterns = orRoot(args)
  const entries: FileEntry[] = []
  for (const given of await expandAll(patterns)) {
    if (given.type === 'file' || options.directory === true) entries.push(given)
    else if (options.recursive === true) for await (const entry of walk(given.path)) entries.push(entry)
    else for (const entry of await fs.ls(given.path, reading)) entries.push(entry)
  }
  const isMixed = patterns.length > 1 || options.recursive === true || options.directory === true
  if (options.recursive === true) entries.sort((a, b) => (a.path < b.path ? -1 : 1))
  sortEntries(entries, options)
  if (json) printJson(entries)
  else if (options.pathsOnly === true) for (const { path } of entries) printPath(path)
  else if (entries.length > 0) {
    const withPath = isMixed || entries.some(({ path }) => path !== entryPath(path, patterns[0]!))
    print(entryTable(entries, { withPath, bytes: options.bytes === true }))
  }
}

function orRoot(paths: readonly string[]): readonly string[] {
  return paths.length === 0 ? ['/'] : paths
}

/** The path that the entry would have as a direct child of `directory`. */
function entryPath(path: string, directory: string): string {
  return `${directory.replace(/\/+$/, '')}/${path.slice(path.lastIndexOf('/') + 1)}`
}

function sortEntries(entries: FileEntry[], { time, size, reverse }: ListOptions): void {
  // Stable: equal ones stay in the order of their names.
  if (size === true) entries.sort((a, b) => b.sizeBytes - a.sizeBytes)
  else if (time === true) entries.sort((a, b) => b.modifiedMs - a.modifiedMs)
  if (reverse === true) entries.reverse()
}

function entryTable(entries: readonly FileEntry[], options: { withPath: boolean; bytes?: boolean }): string {
  const size = options.bytes === true ? String : humanBytes
  const nameOf = (entry: FileEntry): string => {
    const name = options.withPath ? entry.path : entry.name
    return entry.type === 'file' ? name : colors.blue(name.endsWith('/') ? name : `${name}/`)
  }
  return table(entries, [
    ['SIZE', ({ type, sizeBytes }) => (type === 'file' ? size(sizeBytes) : '-'), 'right'],
    ['PARTITIONS', ({ type, partitions = 0 }) => (type === 'file' ? partitions : '-'), 'right'],
    ['REPLICAS', ({ type, replication = 0 }) => (type === 'file' ? `×${replication}` : '-'), 'right'],
    ['MODIFIED', ({ modifiedMs }) => humanTime(modifiedMs)],
    ['NAME', nameOf],
  ])
}

/** `shoal fs find`. */
export async function find(words: readonly string[], settings: Settings): Promise<void> {
  const { paths, tests, newerThan } = parseFind(words)
  await withFiles(settings, async ({ fs, reading, expandAll, walk }) => {
    for (const path of newerThan) {
      const { modifiedMs } = await fs.stat(path, reading)
      tests.push(entry => entry.modifiedMs > modifiedMs)
    }
    const found: FileEntry[] = []
    const visit = (entry: FileEntry): void => {
      if (!tests.every(test => test(entry))) return
      if (settings.json) found.push(entry)
      else printPath(entry.path)
    }
    for (const root of await expandAll(paths)) {
      visit(root)
      if (root.type === 'directory') for await (const entry of walk(root.path)) visit(entry)
    }
    if (settings.json) printJson(found)
  })
}

/** `shoal fs stat`. */
export async function showEntries(
  patterns: readonly string[],
  options: { format?: string },
  { json, expandAll }: FileContext,
): Promise<void> {
  const entries = await expandAll(patterns)
  if (json) printJson(oneOrAll(entries))
  else if (options.format !== undefined)
    for (const entry of entries) printData(formatted(entry, options.format))
  else print(entries.map(described).join('\n\n'))
}

function described(entry: FileEntry): string {
  const rows: [string, string][] = [
    ['path', entry.path],
    ['type', entry.type],
    ['modified', humanTime(entry.modifiedMs)],
  ]
  const { mode, owner, group } = entry
  if (mode !== undefined) rows.push(['mode', `${octal(mode)} (recorded, not enforced)`])
  if (owner !== undefined || group !== undefined) rows.push(['owner', `${owner ?? ''}:${group ?? ''}`])
  if (entry.type === 'directory') rows.push(['entries', String(entry.children ?? 0)])
  else {
    rows.push(
      ['size', `${humanBytes(entry.sizeBytes)} (${entry.sizeBytes} bytes)`],
      ['partitions', `${entry.partitions ?? 0}, split as ${entry.format ?? 'lines'}`],
      ['replicas', `${entry.replication ?? 0} wanted; \`shoal fs locate\` shows who holds them`],
      ['file id', entry.fileId ?? ''],
    )
  }
  return rows.map(([name, value]) => `${colors.dim(name.padEnd(10))}  ${printable(value)}`).join('\n')
}

function octal(mode: number): string {
  return mode.toString(8).padStart(3, '0')
}

/**
 * HDFS's format specifiers: `%n` name, `%N` path, `%F` type, `%b` bytes, `%o` partition size, `%r` replication factor,
 * `%y` and `%Y` time (UTC, milliseconds), `%a` mode, `%u` owner, `%g` group.
 */
export function formatted(entry: FileEntry, format: string): string {
  const values: Record<string, () => string> = {
    n: () => entry.name,
    N: () => entry.path,
    F: () => (entry.type === 'file' ? 'regular file' : 'directory'),
    b: () => String(entry.sizeBytes),
    o: () => String(entry.partitionBytes ?? 0),
    r: () => String(entry.replication ?? 0),
    y: () => new Date(entry.modifiedMs).toISOString().replace('T', ' ').slice(0, 19),
    Y: () => String(entry.modifiedMs),
    a: () => (entry.mode === undefined ? '' : octal(entry.mode)),
    u: () => entry.owner ?? '',
    g: () => entry.group ?? '',
    '%': () => '%',
  }
  return format.replaceAll(/%(.)/g, (whole, letter: string) => values[letter]?.() ?? whole)
}

async function* withUsage(
  entries: readonly FileEntry[],
  { fs, reading }: FileContext,
): AsyncGenerator<[FileEntry, Usage], void> {
  const requests = entries.map(({ path }) => ({ path }))
  let at = 0
  for await (const [, usage] of FileClient.askEach(fs, namespaceUsage, requests, reading))
    yield [entries[at++]!, usage]
}

/** The usage of each entry of a directory. It comes with the listing, unless the peer is too old. */
async function usagesIn(path: string, context: FileContext): Promise<({ path: string } & Usage)[]> {
  const { fs, reading } = context
  const found: ({ path: string } & Usage)[] = []
  let after = {}
  for (;;) {
    const request = { path, withUsage: true, ...after }
    const [answer] = await Array.fromAsync(FileClient.askEach(fs, namespaceLs, [request], reading))
    const { entries, usages, more } = answer![1]
    if (usages?.length === entries.length)
      for (const [at, entry] of entries.entries()) found.push({ path: entry.path, ...usages[at]! })
    else
      for await (const [entry, usage] of withUsage(entries, context))
        found.push({ path: entry.path, ...usage })
    const last = entries.at(-1)
    if (!more || last === undefined) return found
    after = { startAfter: last.name }
  }
}

/** `shoal fs du`: the usage of each entry of a directory, and the total. */
export async function showUsage(
  patterns: readonly string[],
  options: { summary?: boolean; bytes?: boolean },
  context: FileContext,
): Promise<void> {
  const { json, expandAll } = context
  const size = options.bytes === true ? String : humanBytes
  const all = []
  for await (const [{ path, type }, total] of withUsage(await expandAll(orRoot(patterns)), context)) {
    const entries = options.summary === true || type === 'file' ? [] : await usagesIn(path, context)
    all.push({ path, ...total, ...(options.summary !== true && { entries }) })
  }
  if (json) {
    printJson(oneOrAll(all))
    return
  }
  const rows = all.flatMap(({ entries = [], ...total }) => [...entries, total])
  print(
    table(rows, [
      ['SIZE', usage => size(usage.sizeBytes), 'right'],
      ['WITH REPLICAS', usage => size(usage.storedBytes), 'right'],
      ['FILES', usage => usage.files, 'right'],
      ['DIRECTORIES', usage => usage.directories, 'right'],
      ['PARTITIONS', usage => usage.blocks, 'right'],
      ['PATH', usage => usage.path],
    ]),
  )
}

/** `shoal fs count`: directories (itself among them), files and bytes, in columns that awk can cut. */
export async function countEntries(
  patterns: readonly string[],
  options: { human?: boolean; header?: boolean; quota?: boolean },
  context: FileContext,
): Promise<void> {
  const { fs, json, reading, expandAll } = context
  const all = []
  for await (const [{ path, type }, usage] of withUsage(await expandAll(patterns), context)) {
    const { files, directories, sizeBytes } = usage
    const counts = { path, directories: directories + (type === 'directory' ? 1 : 0), files, sizeBytes }
    // Only directories have quotas.
    const isLimited = options.quota === true && type === 'directory'
    const quota = isLimited ? { quota: await fs.quota(path, reading) } : {}
    all.push({ ...counts, ...quota })
  }
  if (json) {
    printJson(oneOrAll(all))
    return
  }
  const size = options.human === true ? humanBytes : String
  const wide = (text: string | number): string => String(text).padStart(12)
  // HDFS's column order.
  const limits = ['NAME LIMIT', 'LEFT', 'BYTE LIMIT', 'LEFT']
  const titles = [...(options.quota === true ? limits : []), 'DIRS', 'FILES', 'BYTES']
  if (options.header === true) print([...titles.map(wide), ' PATH'].join(''))
  for (const { path, directories, files, sizeBytes, quota } of all) {
    const left = (
      { limit, used }: { limit?: number | undefined; used: number },
      show: (n: number) => string,
    ) => (limit === undefined ? ['none', 'inf'] : [show(limit), show(limit - used)])
    const named =
      quota === undefined
        ? ['none', 'inf', 'none', 'inf']
        : [...left(quota.names, String), ...left(quota.bytes, size)]
    const cells = [...(options.quota === true ? named : []), directories, files, size(sizeBytes)]
    printPath(`${cells.map(wide).join('')} ${path}`)
  }
}

/** `shoal fs locate`. */
export async function showLocations(
  path: string,
  { mesh, fs, json, signal, reading }: FileContext,
): Promise<void> {
  const located = await fs.locate(path, reading)
  const name = await peerNames(mesh, signal)
  if (json) {
    const partitions = located.partitions.map(place => ({ ...place, holders: place.holders.map(name) }))
    printJson({ path, fileId: located.fileId, sizeBytes: located.sizeBytes, partitions })
  } else if (located.partitions.length === 0) print('an empty file: it has no partitions')
  else
    print(
      table(located.partitions, [
        ['PARTITION', ({ index }) => index, 'right'],
        ['OFFSET', ({ offset }) => offset, 'right'],
        ['SIZE', ({ bytes }) => humanBytes(bytes), 'right'],
        [
          'REPLICAS',
          ({ live, wanted, healthy }) => (healthy ? String : colors.yellow)(`${live} of ${wanted}`),
        ],
        ['HOLDERS', ({ holders }) => holders.map(name).join(' ')],
      ]),
    )
}
