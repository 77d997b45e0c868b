import { attachedToCompute } from '../attached.ts'
import type { Settings } from '../settings.ts'
import { table } from '../terminal/table.ts'
import { note, print, printJson } from '../terminal/terminal.ts'
import { counted, humanTime } from '../terminal/units.ts'

/** `shoal streams`. */
export async function showStreams(settings: Settings): Promise<void> {
  const streams = await attachedToCompute(settings, (mesh, signal) => mesh.streams({ signal }))
  if (settings.json) return printJson(streams)
  if (streams.length === 0) return print('no checkpoints yet; `newFiles` and `tableChanges` add them')
  const rows = streams.map(({ name, source = '?', holder = '-', lastBatch, backlog }) => {
    const last = lastBatch ? `${lastBatch.number} at ${humanTime(lastBatch.doneMs)}` : '-'
    const age = backlog?.isCurrent === false ? ' as of the last batch' : ''
    return [name, holder, last, backlog ? counted(backlog.count, backlog.unit) + age : '?', source]
  })
  const columns = ['NAME', 'HOLDER', 'LAST BATCH', 'BACKLOG', 'SOURCE'].map(title => ({ title }))
  print(table(columns, rows))
  for (const { name, error } of streams) if (error !== undefined) note(`${name}: ${error}`)
}

/** `shoal streams remove`. */
export async function removeStream(name: string, settings: Settings): Promise<void> {
  await attachedToCompute(settings, (mesh, signal) => mesh.removeStream(name, { signal }))
  if (settings.json) printJson({ name, removed: true })
  else print(`checkpoint ${name} is in the trash; its loop will start over, so empty the tables it writes`)
}
