/** A module whose constant cannot be copied, so that workers run it and get the program's values of its variables. */

export const settings = { factor: 2 }
const words = new Map<number, string>()

export const registry = {
  uncopyable: new WeakSet(),
  factor: (): number => settings.factor,
  loadWords: (): void => void words.set(0, 'zero'),
  wordOf: (n: number): string | undefined => words.get(n),
}
