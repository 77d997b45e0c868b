import { invalidOption } from '../../base/errors.ts'
import {
  FileClient,
  namespaceSetAttributes,
  namespaceSetReplication,
  namespaceTouch,
} from '../../dht/client.ts'
import { permanentPeers } from '../../node/control.ts'
import { diskTotals } from '../disks.ts'
import type { Settings } from '../settings.ts'
import { table } from '../terminal/table.ts'
import { print, printJson, printPath } from '../terminal/terminal.ts'
import { counted, humanBytes, humanTime } from '../../base/units.ts'
import { touchTime } from './touch-time.ts'
import { oneOrAll, withFiles, type FileContext } from './file-context.ts'

const UNITS: Record<string, number> = { '': 1, k: 2 ** 10, m: 2 ** 20, g: 2 ** 30, t: 2 ** 40, p: 2 ** 50 }

const LIMITS = {
  '--names': /^(\d+)([kmgtp]?)$/i,
  '--bytes': /^(\d+(?:\.\d+)?)\s*([kmgtp]?)(?:i?b)?$/i,
}

/** A number with a unit as HDFS takes it ('10g'), a size ('1.5GiB'), or null for 'none'. @throws CONFIG_INVALID */
export function limitOf(option: keyof typeof LIMITS, text: string): number | null {
  if (text === 'none') return null
  const [, digits = '', unit = ''] = LIMITS[option].exec(text) ?? []
  const value = Math.floor(Number(digits) * (UNITS[unit.toLowerCase()] ?? Number.NaN))
  if (digits !== '' && Number.isSafeInteger(value)) return value
  throw invalidOption(option, `it is a number such as 1000 or 10g, or none, not ${JSON.stringify(text)}`)
}

/** `shoal fs quota`: shows the limits of a directory, or sets those that are named. */
export async function quota(
  path: string,
  options: { names?: string; bytes?: string },
  settings: Settings,
): Promise<void> {
  const limits = {
    ...(options.names !== undefined && { names: limitOf('--names', options.names) }),
    ...(options.bytes !== undefined && { bytes: limitOf('--bytes', options.bytes) }),
  }
  await withFiles(settings, async ({ fs, signal, reading }) => {
    if (Object.keys(limits).length > 0) await fs.setQuota(path, limits, { signal })
    const status = await fs.quota(path, reading)
    if (settings.json) {
      printJson(status)
      return
    }
    const { names, bytes } = status
    const of = (limit: number | undefined, show: (value: number) => string): string =>
      limit === undefined ? 'no limit' : `of ${show(limit)}`
    print(`${status.path}: ${counted(names.used, 'name')}, ${of(names.limit, String)}`)
    print(`${status.path}: ${humanBytes(bytes.used)} with all replicas, ${of(bytes.limit, humanBytes)}`)
  })
}

/** `shoal fs snapshot create|list|rename|delete`. */
export async function createSnapshot(
  directory: string,
  name: string | undefined,
  { fs, json, signal }: FileContext,
): Promise<void> {
  const made = await fs.createSnapshot(directory, name, { signal })
  if (json) printJson(made)
  else printPath(made.path)
}

export async function listSnapshots(directory: string, { fs, json, reading }: FileContext): Promise<void> {
  const all = await fs.snapshots(directory, reading)
  if (json) printJson(all)
  else if (all.length === 0) print(`${directory} has no snapshots`)
  else
    print(
      table(all, [
        ['MADE', snapshot => humanTime(snapshot.createdMs)],
        ['NAME', snapshot => snapshot.name],
        ['PATH', snapshot => snapshot.path],
      ]),
    )
}

export async function renameSnapshot(
  directory: string,
  name: string,
  to: string,
  { fs, json, signal }: FileContext,
): Promise<void> {
  await fs.renameSnapshot(directory, name, to, { signal })
  if (json) printJson({ directory, name: to })
}

export async function deleteSnapshot(
  directory: string,
  name: string,
  { fs, json, signal }: FileContext,
): Promise<void> {
  await fs.deleteSnapshot(directory, name, { signal })
  if (json) printJson({ directory, name })
}

/** `shoal fs setrep`. It does not wait for re-replication. */
export async function setReplication(
  replicas: number,
  patterns: readonly string[],
  { recursive = false }: { recursive?: boolean },
  { fs, json, signal, expandPaths }: FileContext,
): Promise<void> {
  let files = 0
  const requests = (await expandPaths(patterns)).map(path => ({ path, replication: replicas, recursive }))
  for await (const [, reply] of FileClient.changeEach(fs, namespaceSetReplication, requests, { signal }))
    files += reply.files
  if (json) printJson({ files, replication: replicas })
  else print(`replication factor set to ${replicas} for ${counted(files, 'file')}`)
}

/** `shoal fs chmod`. */
export async function changeMode(
  mode: string,
  patterns: readonly string[],
  options: { recursive?: boolean },
  settings: Settings,
): Promise<void> {
  await setAttributes({ mode: modeOf(mode), ...options }, patterns, settings)
}

/** `shoal fs chown`. */
export async function changeOwner(
  owner: string,
  patterns: readonly string[],
  options: { recursive?: boolean },
  settings: Settings,
): Promise<void> {
  await setAttributes({ ...ownerOf(owner), ...options }, patterns, settings)
}

/** The attributes are recorded but not enforced. */
async function setAttributes(
  attributes: { mode?: number; owner?: string; group?: string; recursive?: boolean },
  patterns: readonly string[],
  settings: Settings,
): Promise<void> {
  await withFiles(settings, async ({ fs, signal, expandPaths }) => {
    let entries = 0
    const requests = (await expandPaths(patterns)).map(path => ({ path, ...attributes }))
    for await (const [, reply] of FileClient.changeEach(fs, namespaceSetAttributes, requests, { signal }))
      entries += reply.entries
    if (settings.json) printJson({ entries })
  })
}

/** '644' → 0o644. @throws CONFIG_INVALID */
export function modeOf(text: string): number {
  if (/^[0-7]{3,4}$/.test(text)) return Number.parseInt(text, 8)
  const reason = `it has three or four octal digits, such as 644, not ${JSON.stringify(text)}`
  throw invalidOption('<mode>', reason)
}

/** 'ada', 'ada:staff', ':staff'. @throws CONFIG_INVALID */
export function ownerOf(text: string): { owner?: string; group?: string } {
  const [owner = '', group = '', ...rest] = text.split(':')
  if (rest.length > 0 || (owner === '' && group === ''))
    throw invalidOption('<owner>', `it is OWNER, OWNER:GROUP or :GROUP, not ${JSON.stringify(text)}`)
  return { ...(owner !== '' && { owner }), ...(group !== '' && { group }) }
}

/** `shoal fs touch`. */
export async function touch(
  paths: readonly string[],
  { create, time }: { create: boolean; time?: string },
  settings: Settings,
): Promise<void> {
  const how = { create, ...(time !== undefined && { modifiedMs: touchTime(time) }) }
  await withFiles(settings, async ({ fs, signal, expandPaths }) => {
    const all = []
    const requests = (await expandPaths(paths)).map(path => ({ path, ...how }))
    for await (const [{ path }, reply] of FileClient.changeEach(fs, namespaceTouch, requests, { signal }))
      all.push({ path, ...reply })
    if (settings.json) printJson(oneOrAll(all))
  })
}

/** `shoal fs df`. */
export async function showDisks(
  options: { bytes?: boolean },
  { mesh, fs, json, signal, reading }: FileContext,
): Promise<void> {
  const [report, usage] = await Promise.all([mesh.report({ signal }), fs.usage('/', reading)])
  const peers = permanentPeers(report.peers)
  const disks = peers.map(({ name, vitals }) =>
    vitals === undefined
      ? { name }
      : {
          name,
          capacityBytes: vitals.store.usedBytes + vitals.store.freeBytes,
          usedBytes: vitals.store.usedBytes,
          freeBytes: vitals.store.freeBytes,
          blocks: vitals.store.blocks,
        },
  )
  const stores = peers.flatMap(({ vitals }) => (vitals === undefined ? [] : [vitals.store]))
  const { usedBytes, freeBytes } = diskTotals(stores)
  const whole = {
    name: 'all',
    capacityBytes: usedBytes + freeBytes,
    usedBytes,
    freeBytes,
    blocks: stores.reduce((sum, { blocks }) => sum + blocks, 0),
  }
  if (json) {
    printJson({ peers: disks, all: whole, sizeBytes: usage.sizeBytes, storedBytes: usage.storedBytes })
    return
  }
  const size = options.bytes === true ? String : humanBytes
  const sizeIfKnown = (bytes?: number): string => (bytes === undefined ? '?' : size(bytes))
  const rows = [...disks, whole]
  print(
    table(rows, [
      ['PEER', disk => disk.name],
      ['SIZE', disk => sizeIfKnown(disk.capacityBytes), 'right'],
      ['USED', disk => sizeIfKnown(disk.usedBytes), 'right'],
      ['FREE', disk => sizeIfKnown(disk.freeBytes), 'right'],
      [
        'USE',
        disk => (disk.capacityBytes === undefined ? '' : percent(disk.usedBytes, disk.capacityBytes)),
        'right',
      ],
      ['REPLICAS', disk => disk.blocks, 'right'],
    ]),
  )
  print(`files: ${size(usage.sizeBytes)}, ${size(usage.storedBytes)} with all replicas`)
}

function percent(part: number, whole: number): string {
  return `${Math.round((100 * part) / Math.max(1, whole))} %`
}
