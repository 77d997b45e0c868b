import { Command } from 'commander'
import { settingsOf, several, shared } from '../settings.ts'

export function keyCommand(): Command {
  const rotate = new Command('rotate')
    .description(
      'Replace the key of the running mesh, and with it the HTTP token. Whoever has only the old one is shut out.',
    )
    .option('--without <peer>', 'a member that is away or must not get the new key; may be repeated', several)
  shared(rotate, 'shoal key rotate', 'shoal key rotate --without p4').action(
    async ({ without = [] }: { without?: string[] }, self: Command) => {
      const { replaceKey } = await import('../mesh/replace-key.ts')
      await replaceKey(without, settingsOf(self))
    },
  )
  return new Command('key')
    .description("Look after the mesh's secret.")
    .addHelpText('after', '\nExample:\n  $ shoal key rotate')
    .addCommand(rotate)
}
