/** A NestJS application whose provider runs jobs on rows of decorated classes. It prints what each gave, as JSON. */
export const NEST_PROJECT = {
  'package.json': JSON.stringify({
    dependencies: {
      '@nestjs/common': '12.9.0',
      '@nestjs/config': '12.1.2',
      '@nestjs/core': '12.9.0',
      '@types/node': '^26',
      'class-transformer': '0.5.1',
      'class-validator': '0.15.1',
      'reflect-metadata': '0.2.2',
      rxjs: '7.8.2',
      typescript: '7.1.2',
    },
  }),
  'tsconfig.json': JSON.stringify({
    compilerOptions: {
      module: 'nodenext',
      target: 'es2023',
      experimentalDecorators: true,
      emitDecoratorMetadata: true,
      skipLibCheck: true,
      strict: false,
      rootDir: 'src',
      outDir: 'dist',
    },
  }),
  'src/order.dto.ts': `
    import { Exclude, Type } from 'class-transformer'
    import { IsInt, Min } from 'class-validator'

    export class Order {
      static bonus = 0
      @Type(() => Number) @IsInt() @Min(1) quantity: number
      @Exclude() password: string
    }`,
  'src/report.service.ts': `
    import { Inject, Injectable } from '@nestjs/common'
    import { ConfigService } from '@nestjs/config'
    import { instanceToPlain, plainToInstance } from 'class-transformer'
    import { validateSync } from 'class-validator'
    import type { ShoalContext } from 'shoal'
    import { Order } from './order.dto'

    @Injectable()
    export class ReportService {
      constructor(@Inject('MESH') private readonly mesh: ShoalContext) {}

      async orders() {
        Order.bonus = 1
        const rows = this.mesh.parallelize([{ quantity: '2', password: 'secret' }, { quantity: '0', password: '' }])
        return {
          quantities: await rows.map(row => plainToInstance(Order, row).quantity + Order.bonus).collect(),
          shown: await rows.map(row => instanceToPlain(plainToInstance(Order, row))).first(),
          valid: await rows.map(row => validateSync(plainToInstance(Order, row)).length === 0).collect(),
          type: await rows.map(() => Reflect.getMetadata('design:type', Order.prototype, 'password').name).first(),
        }
      }

      async tax() {
        const config = new ConfigService()
        return await this.mesh.range(4).map(() => config.get('TAX_RATE', 'none')).first()
      }
    }`,
  'src/main.ts': `
    import 'reflect-metadata'
    import { Module } from '@nestjs/common'
    import { NestFactory } from '@nestjs/core'
    import { connect, createLocal } from 'shoal'
    import { ReportService } from './report.service'

    const [where, report, sent] = process.argv.slice(2)
    const warnings: string[] = []
    const options = {
      onWarning: (text: string) => void warnings.push(text),
      runtimeEnv: { envVars: sent ? { [sent]: process.env[sent] } : {} },
    }
    const useFactory = () => (where === 'local' ? createLocal(options) : connect(options))

    @Module({ providers: [ReportService, { provide: 'MESH', useFactory }] })
    class AppModule {}

    async function main() {
      const app = await NestFactory.createApplicationContext(AppModule, { logger: false })
      const result = await app.get(ReportService)[report]().catch(error => error.code)
      await app.get('MESH').close()
      console.log(JSON.stringify({ result, warnings }))
    }
    void main()`,
}
