import { Command } from 'commander'
import { settingsOf, several, shared } from '../settings.ts'

export function keyCommand(): Command {
  const rotate = new Command('rotate')
    .description(
      'Rotate the mesh key and the HTTP token. The mesh keeps running; peers and clients with only the old key can no longer connect.',
    )
    .option('--without <peer>', 'skip a peer that is down or must not get the new key (repeatable)', several)
  shared(rotate, 'shoal key rotate', 'shoal key rotate --without p4').action(
    async ({ without = [] }: { without?: string[] }, self: Command) => {
      const { rotateMeshKey } = await import('../mesh/rotate-mesh-key.ts')
      await rotateMeshKey(without, settingsOf(self))
    },
  )
  return new Command('key')
    .description('Manage the mesh key.')
    .addHelpText('after', '\nExample:\n  $ shoal key rotate')
    .addCommand(rotate)
}
