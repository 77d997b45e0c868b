import {
  BATCH_FILES_MAX,
  FileClient,
  namespaceLs,
  PAGE_MAX,
  type FileEntry,
  type ReadOptions,
} from '../../dht/client.ts'

/** A directory among its siblings. */
interface Place {
  siblings: readonly FileEntry[]
  index: number
  /** How many siblings in a row were listed just before it. */
  streak: number
}

/**
 * A reader for one walk, which lists several small directories with one request. It lists as many siblings ahead as the
 * walk has just visited in a row, so a pattern that matches few of them wastes little. A listing may therefore be older than
 * the call of `ls`, but not than the walk.
 */
export function listingAhead(client: FileClient): Pick<FileClient, 'ls' | 'stat'> {
  const places = new Map<string, Place>()
  const listed = new Map<string, FileEntry[]>()

  async function listFrom({ siblings, index, streak }: Place, options: ReadOptions): Promise<void> {
    let entries = 0
    const requests = siblings
      .slice(index, index + Math.min(streak + 1, BATCH_FILES_MAX))
      .filter(({ children = 0 }) => (entries += children) <= PAGE_MAX)
      .map(({ path }) => ({ path }))
    if (requests.length < 2) return
    const how = { ...options, ignored: ['NOT_FOUND', 'NOT_A_DIRECTORY'] } as const
    for await (const [{ path }, page] of FileClient.askEach(client, namespaceLs, requests, how))
      if (!page.more) listed.set(path, page.entries)
  }

  return {
    stat: (path, options) => client.stat(path, options),
    async ls(path, options = {}) {
      const place = places.get(path)
      places.delete(path)
      if (place !== undefined) {
        if (!listed.has(path)) await listFrom(place, options)
        const next = places.get(place.siblings[place.index + 1]?.path ?? '')
        if (next !== undefined) next.streak = place.streak + 1
      }
      const entries = listed.get(path) ?? (await client.ls(path, options))
      listed.delete(path)
      const siblings = entries.filter(({ type }) => type === 'directory')
      for (const [index, each] of siblings.entries()) places.set(each.path, { siblings, index, streak: 0 })
      return entries
    },
  }
}
