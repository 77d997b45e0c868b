import { MeshDirectory } from '../../node/control.ts'
import { runningPeers, stopPeers } from '../peer/local-peers.ts'
import type { Settings } from '../settings.ts'
import { StatusLine } from '../terminal/status-line.ts'
import { print, printJson } from '../terminal/terminal.ts'
import { counted } from '../../base/units.ts'

/** `shoal down`. It also succeeds if no peer is running. */
export async function down({ dir }: { dir?: string }, settings: Settings): Promise<void> {
  const directory = MeshDirectory.inOrNearest(dir)
  const peers = directory === undefined ? [] : await runningPeers(directory)
  if (directory === undefined || peers.length === 0) {
    if (settings.json) printJson({ stopped: [], killed: [] })
    else print('no peer runs here')
    return
  }
  using line = new StatusLine()
  const killed = await stopPeers(directory, peers, {
    wait: settings.wait,
    onStopped: left => line.show(`stopping ${counted(left, 'peer')} …`),
  })
  line[Symbol.dispose]()
  const names = peers.map(({ name }) => name)
  if (settings.json) {
    printJson({ stopped: names, killed })
    return
  }
  const how = settings.wait ? 'stopped' : 'asked to stop'
  print(`${counted(names.length, 'peer')} ${how}: ${names.join(', ')}. The data stays in ${directory.path}.`)
  if (killed.length > 0) print(`${killed.join(', ')} did not stop in time and had to be killed.`)
}
