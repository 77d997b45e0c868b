import { attachedToCompute } from '../attached.ts'
import type { Settings } from '../settings.ts'
import { table } from '../terminal/table.ts'
import { note, print, printJson } from '../terminal/terminal.ts'
import { counted, humanTime } from '../../base/units.ts'

/** `shoal streams`. */
export async function showStreams(settings: Settings): Promise<void> {
  const streams = await attachedToCompute(settings, (mesh, signal) => mesh.streams({ signal }))
  if (settings.json) return printJson(streams)
  if (streams.length === 0)
    return print('no checkpoints yet; `newFiles`, `tableChanges`, `newRows` and `newRanges` add them')
  print(
    table(streams, [
      ['NAME', ({ name }) => name],
      ['HOLDER', ({ holder = '-', failedRun }) => (failedRun ? `run ${failedRun.jobId} failed` : holder)],
      ['LAST BATCH', ({ lastBatch: last }) => (last ? `${last.number} at ${humanTime(last.doneMs)}` : '-')],
      [
        'BACKLOG',
        ({ backlog }) => {
          if (backlog === undefined) return '?'
          return (
            counted(backlog.count, backlog.unit) +
            (backlog.isCurrent === false ? ' as of the last batch' : '')
          )
        },
      ],
      ['BAD FILES', ({ badFiles }) => String(badFiles ?? '-')],
      ['SOURCE', ({ source = '?' }) => source],
    ]),
  )
  for (const { name, error } of streams) if (error !== undefined) note(`${name}: ${error}`)
}

/** `shoal streams remove`. */
export async function removeStream(name: string, settings: Settings): Promise<void> {
  await attachedToCompute(settings, (mesh, signal) => mesh.removeStream(name, { signal }))
  if (settings.json) printJson({ name, removed: true })
  else
    print(
      `checkpoint ${name} is in the trash; its loop will start over, so put back its archived files and empty the tables it writes`,
    )
}
