import { linkTo } from '../data/address.ts'
import { getJson, send } from '../data/api-client.ts'
import { openDialog } from '../parts/dialog.ts'

/** The dialogs that change the namespace. Each resolves with the path that results, or undefined if nothing changed. */

export const TRASH = '/.trash'

/** A removal in the trash would be final, and snapshots are read-only. */
export function isChangeable(path: string): boolean {
  return !/^\/\.trash(?:\/|$)|\/\.snapshot(?:\/|$)/.test(path)
}

export function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/')) || '/'
}

export async function makeFolder(parent: string): Promise<string | undefined> {
  let path: string | undefined
  const isDone = await openDialog({
    title: 'New folder',
    field: { label: 'Name', value: '' },
    action: 'Create',
    dismiss: 'Cancel',
    run: async name => {
      path = pathOf(parent, name)
      await post('mkdir', { path })
    },
  })
  return isDone ? path : undefined
}

export async function rename({ path, name }: { path: string; name: string }): Promise<string | undefined> {
  if (await isRefused(path, `${name} cannot be renamed`)) return undefined
  let destination = path
  const isDone = await openDialog({
    title: `Rename ${name}`,
    field: { label: 'New name', value: name },
    action: 'Rename',
    dismiss: 'Cancel',
    run: async given => {
      destination = pathOf(parentOf(path), given)
      if (destination === path) return
      // Without `renameoptions` it would move into a folder of that name.
      await send('PUT', linkTo('webhdfs/v1', path, { op: 'RENAME', destination, renameoptions: 'NONE' }))
    },
  })
  return isDone && destination !== path ? destination : undefined
}

export async function moveToTrash({ path, type }: { path: string; type: string }): Promise<boolean> {
  if (await isRefused(path, 'This cannot be moved to the trash')) return false
  return await openDialog({
    title: 'Move to the trash?',
    text: `${path}${type === 'file' ? '' : ', with everything in it,'} can be restored for a day.`,
    action: 'Move to trash',
    dismiss: 'Cancel',
    isDestructive: true,
    run: async () => {
      const response = await send('DELETE', linkTo('webhdfs/v1', path, { op: 'DELETE', recursive: 'true' }))
      const { boolean: isMoved }: { boolean: boolean } = await response.json()
      if (!isMoved) throw new Error(`${path} no longer exists.`)
    },
  })
}

export async function restore({
  path,
  deletedMs,
}: {
  path: string
  deletedMs: number
}): Promise<string | undefined> {
  let restored: { path: string } | undefined
  await openDialog({
    title: 'Restore from the trash',
    field: { label: 'Restore to', value: path },
    action: 'Restore',
    dismiss: 'Cancel',
    run: async to => {
      restored = await (await post('restore', { path, deletedMs: `${deletedMs}`, to })).json()
    },
  })
  return restored?.path
}

/** If the peer would refuse a change of the path, shows its reason instead of the usual dialog. */
async function isRefused(path: string, title: string): Promise<boolean> {
  const text = await getJson('files/target', new URLSearchParams({ path }).toString()).then(
    ({ refusal }) => refusal,
    (error: Error) => error.message,
  )
  if (text !== undefined) await openDialog({ title, text })
  return text !== undefined
}

async function post(action: string, query: Record<string, string>): Promise<Response> {
  return await send('POST', `/api/v1/files/${action}?${new URLSearchParams(query).toString()}`)
}

function pathOf(parent: string, name: string): string {
  if (name.includes('/')) throw new Error('A name cannot contain a slash.')
  if (/^(?:\s*|\.\.?)$/.test(name)) throw new Error(`“${name}” is not a valid name.`)
  return `${parent === '/' ? '' : parent}/${name}`
}
