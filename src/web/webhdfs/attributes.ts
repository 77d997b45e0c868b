import { posix } from 'node:path'
import { ignoring } from '../../base/index.ts'
import type { FileEntry } from '../../dht/index.ts'
import type { Call } from './call.ts'
import { DEFAULT_MODE } from './file-status.ts'

interface Attributes {
  mode?: number
  owner?: string
  group?: string
}

const ABSENT = ['NOT_FOUND', 'NOT_A_DIRECTORY'] as const

/** The attributes requested for a new entry. Defaults are not stored. @throws CONFIG_INVALID */
export function wantedAttributes({ query }: Call, type: FileEntry['type']): Attributes {
  const { mode = DEFAULT_MODE[type] } = query
  const owner = query.name('user.name')
  if (owner !== undefined) return { mode, owner }
  return mode === DEFAULT_MODE[type] ? {} : { mode }
}

/**
 * As in HDFS, what a request creates belongs to its user, and to the group of the directory that it is created in. That includes
 * missing parents. Call this before the path is created, and the function that it returns afterwards.
 */
export async function planAttributes(call: Call, type: FileEntry['type']): Promise<() => Promise<void>> {
  const { fs, path, signal } = call
  const stat = (each: string): Promise<FileEntry | undefined> =>
    fs.stat(each, { signal }).catch(ignoring(...ABSENT))
  const { mode, owner } = wantedAttributes(call, type)
  const missing: string[] = []
  let lowest = await stat(posix.dirname(path))
  for (let above = posix.dirname(path); lowest === undefined; lowest = await stat(above)) {
    missing.push(above)
    above = posix.dirname(above)
  }
  const { group } = lowest
  const names = { ...(owner !== undefined && { owner }), ...(group !== undefined && { group }) }
  const set = async (each: string, attributes: Attributes): Promise<void> => {
    // It may have been moved meanwhile.
    if (Object.keys(attributes).length > 0)
      await fs.setAttributes(each, attributes, { signal }).catch(ignoring(...ABSENT))
  }
  const setParent = async (parent: string): Promise<void> => {
    // Another client may have created it during a long upload.
    const entry = await stat(parent)
    if (entry?.owner === undefined && entry?.group === undefined) await set(parent, names)
  }
  return async () => {
    await set(path, { ...names, ...(mode !== undefined && { mode }) })
    if (Object.keys(names).length > 0) for (const parent of missing) await setParent(parent)
  }
}
