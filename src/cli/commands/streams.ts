import { Command } from 'commander'
import { attachedToCompute } from '../attached.ts'
import { settingsOf, shared, type Settings } from '../settings.ts'
import { note, print, printJson } from '../terminal/terminal.ts'
import { counted, humanTime } from '../terminal/units.ts'

export function streamsCommand(): Command {
  const remove = new Command('remove')
    .description('Move a checkpoint that no program holds to the trash. Its loop then starts from scratch.')
    .argument('<name>', 'name of the checkpoint')
  shared(remove, 'shoal streams remove load-events').action(async (name: string) => {
    const settings = settingsOf(remove)
    await attachedToCompute(settings, (mesh, signal) => mesh.removeStream(name, { signal }))
    if (settings.json) printJson({ name, removed: true })
    else print(`checkpoint ${name} is in the trash; its loop will start over, so empty the tables it writes`)
  })
  const command = new Command('streams').description("List or remove streams' checkpoints, with backlogs.")
  return shared(command.addCommand(remove), 'shoal streams').action(() => showStreams(settingsOf(command)))
}

async function showStreams(settings: Settings): Promise<void> {
  const streams = await attachedToCompute(settings, (mesh, signal) => mesh.streams({ signal }))
  if (settings.json) return printJson(streams)
  if (streams.length === 0) return print('no checkpoints yet; `newFiles` and `tableChanges` add them')
  const rows = streams.map(({ name, source = '?', holder = '-', lastBatch, backlog }) => {
    const last = lastBatch ? `${lastBatch.number} at ${humanTime(lastBatch.doneMs)}` : '-'
    const age = backlog?.isCurrent === false ? ' as of the last batch' : ''
    return [name, holder, last, backlog ? counted(backlog.count, backlog.unit) + age : '?', source]
  })
  const columns = ['NAME', 'HOLDER', 'LAST BATCH', 'BACKLOG', 'SOURCE'].map(title => ({ title }))
  print((await import('../terminal/table.ts')).table(columns, rows))
  for (const { name, error } of streams) if (error !== undefined) note(`${name}: ${error}`)
}
