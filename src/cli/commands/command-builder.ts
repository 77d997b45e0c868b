import { Argument, Command, Option } from 'commander'
import type { FileContext } from '../files/file-context.ts'
import { addSharedOptions, settingsOf, type Settings } from '../settings.ts'

/** Converts the text of an argument or option. For a repeated option, `before` is the previous result. */
type Parser<Value> = (text: string, before?: Value) => Value

/** The value of `<path>`, `[path]` or `<path...>`. */
type ArgumentOf<Spec, Value> = Spec extends `${string}...${string}`
  ? Value[]
  : Spec extends `[${string}`
    ? Value | undefined
    : Value

/** `skipTrash` for `-s, --skip-trash <x>`. */
type NameOf<Flags> = Flags extends `${string}--${infer Long}`
  ? CamelCase<Long extends `${infer Name} ${string}` ? Name : Long>
  : never
type CamelCase<Name> = Name extends `${infer First}-${infer Rest}`
  ? `${First}${Capitalize<CamelCase<Rest>>}`
  : Name & string

/** The value of `--watch [seconds]`, `--out <path>` or `--all`, if it is given. */
type OptionOf<Flags, Value> = Flags extends `${string}]`
  ? Value | true
  : Flags extends `${string}>`
    ? ArgumentOf<Flags, Value>
    : true

/** Adds an option to `Options`. `--no-x` sets `x` to false; unless `--x` is declared too, `x` is otherwise true. */
type With<Options, Flags, Value> = Flags extends `${string}--no-${infer Name}`
  ? Name extends keyof Options
    ? Omit<Options, Name> & Partial<Record<Name, NonNullable<Options[Name]> | false>>
    : Options & Record<Name, boolean>
  : Options & Partial<Record<NameOf<Flags>, OptionOf<Flags, Value>>>

/** A command's implementation takes its arguments, then its options if it declares any, then `Rest`. */
type Implementation<Args extends unknown[], Options, Rest extends unknown[]> = (
  ...parameters: [...Args, ...(keyof Options extends never ? [] : [Options]), ...Rest]
) => Promise<void>

/** Begins the declaration of a command. The parent's help shows the first sentence of the description. */
export function command(name: string, description: string): CommandBuilder<[], unknown> {
  return new CommandBuilder(new Command(name).description(description))
}

/**
 * Declares a Commander command, and tracks the types of its arguments and options, so that the compiler checks the
 * implementation against them. `runs`, `runsOnFiles` or `action` ends the declaration and adds the shared options.
 */
export class CommandBuilder<Args extends unknown[], Options> {
  readonly #command: Command

  constructor(declared: Command) {
    this.#command = declared
  }

  argument<Spec extends string, Value = string>(
    spec: Spec,
    description: string,
    parse?: Parser<Value>,
    byDefault?: NoInfer<Value>,
  ): CommandBuilder<[...Args, ArgumentOf<Spec, Value>], Options> {
    const argument = new Argument(spec, description).default(byDefault)
    return new CommandBuilder(this.#command.addArgument(parse ? argument.argParser(parse) : argument))
  }

  option<Flags extends string, Value = string>(
    flags: Flags,
    description: string,
    parse?: Parser<Value>,
  ): CommandBuilder<Args, With<Options, Flags, Value>> {
    const option = new Option(flags, description)
    return new CommandBuilder(this.#command.addOption(parse ? option.argParser(parse) : option))
  }

  optionWithDefault<Flags extends string, Value>(
    flags: Flags,
    description: string,
    parse: Parser<Value>,
    byDefault: NoInfer<Value>,
  ): CommandBuilder<Args, Options & Record<NameOf<Flags>, Value>> {
    return new CommandBuilder(this.#command.option(flags, description, parse, byDefault))
  }

  /** An option such as `--x [value]`. @param preset Its value if it is given without one. */
  optionWithPreset<Flags extends string>(
    flags: Flags,
    description: string,
    preset: string,
  ): CommandBuilder<Args, Options & Partial<Record<NameOf<Flags>, string>>> {
    return new CommandBuilder(this.#command.addOption(new Option(flags, description).preset(preset)))
  }

  /** Adds the options that several commands share. */
  with<Extended>(add: (builder: CommandBuilder<Args, Options>) => Extended): Extended {
    return add(this)
  }

  requiredOption<Flags extends string>(
    flags: Flags,
    description: string,
  ): CommandBuilder<Args, Options & Record<NameOf<Flags>, string>> {
    return new CommandBuilder(this.#command.requiredOption(flags, description))
  }

  choice<Flags extends string, const Value extends string>(
    flags: Flags,
    description: string,
    values: readonly Value[],
  ): CommandBuilder<Args, With<Options, Flags, Value>> {
    return new CommandBuilder(this.#command.addOption(new Option(flags, description).choices(values)))
  }

  /** The last declared option excludes those with these names. */
  conflicts(...names: string[]): this {
    this.#command.options.at(-1)?.conflicts(names)
    return this
  }

  /** Replaces the generated usage line. */
  usage(text: string): this {
    this.#command.usage(text)
    return this
  }

  /** Appends a paragraph to the help. */
  moreHelp(text: string): this {
    this.#command.addHelpText('after', `\n${text}`)
    return this
  }

  examples(...lines: string[]): this {
    return this.moreHelp(`Example:\n${lines.map(line => `  $ ${line}`).join('\n')}`)
  }

  /** @param load imports the implementation when the command runs, which keeps start-up fast */
  runs(load: () => Promise<Implementation<Args, Options, [Settings]>>): Command {
    return this.#finish(async (given, settings) =>
      Reflect.apply(await load(), undefined, [...given, settings]),
    )
  }

  /** Like `runs`, but attaches to the mesh first. A command that validates its input attaches by itself, afterwards. */
  runsOnFiles(load: () => Promise<Implementation<Args, Options, [FileContext]>>): Command {
    return this.#finish(async (given, settings) => {
      const [run, { withFiles }] = await Promise.all([load(), import('../files/file-context.ts')])
      await withFiles(settings, context => Reflect.apply(run, undefined, [...given, context]))
    })
  }

  /** For a command that chooses between implementations, or needs Commander's own object. */
  action(run: Implementation<Args, Options, [Settings, Command]>): Command {
    return this.#finish((given, settings) =>
      Reflect.apply(run, undefined, [...given, settings, this.#command]),
    )
  }

  #finish(run: (given: unknown[], settings: Settings) => Promise<void>): Command {
    const declared = this.#command
    const own = declared.options.map(option => option.attributeName())
    return addSharedOptions(declared).action(() => {
      const options = Object.fromEntries(
        Object.entries(declared.opts()).filter(([name]) => own.includes(name)),
      )
      return run([...declared.processedArgs, ...(own.length > 0 ? [options] : [])], settingsOf(declared))
    })
  }
}
