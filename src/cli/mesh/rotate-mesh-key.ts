import { rotateKey } from '../../node/control.ts'
import { interruptible } from '../terminal/interrupt.ts'
import { connectOptions, type Settings } from '../settings.ts'
import { note, print, printJson } from '../terminal/terminal.ts'

const STEPS_DONE = {
  offer: 'the peers accept the new key',
  use: 'the peers use the new key',
  retire: 'the peers refuse the old key',
}

/** `shoal key rotate` */
export async function rotateMeshKey(
  { without = [] }: { without?: string[] },
  settings: Settings,
): Promise<void> {
  const report = settings.json ? () => {} : note
  const rotation = await interruptible(async signal => {
    signal.addEventListener('abort', () =>
      report('peers may still accept the old key: run `shoal key rotate` again'),
    )
    return await rotateKey({
      ...connectOptions(settings),
      without,
      signal,
      onStep: step => report(STEPS_DONE[step]),
    })
  })
  if (settings.json) return printJson(rotation)
  print(`the new key is in ${rotation.keyFile}, and on ${rotation.peers.join(', ')}`)
  print('clients elsewhere need a copy of that file, and HTTP clients the new `shoal token`')
  for (const name of rotation.without) {
    print(
      `${name} is shut out: stop it, copy that file over mesh.key in its data directory, and start it; or \`shoal forget ${name}\``,
    )
  }
}
