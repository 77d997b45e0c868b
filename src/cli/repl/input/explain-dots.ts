import type { REPLServer } from 'node:repl'
import { note } from '../../terminal/terminal.ts'

/** Explains a line such as `.map(…)` that is typed by hand after the line before has run. The REPL would take it for a command. */
export function explainDots(server: REPLServer, dropRest: () => void): void {
  const action = (): void => {
    note(
      'the line before has run already: end it with the dot, paste the lines together, or type .editor first',
    )
    dropRest()
    server.displayPrompt()
  }
  const commands = new Proxy(server.commands, {
    get: (known, name) =>
      Reflect.get(known, name) ?? (/^[\w.]+[(<]/.test(String(name)) ? { action } : undefined),
  })
  Reflect.set(server, 'commands', commands)
}
