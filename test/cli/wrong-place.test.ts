import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { Flags } from '@oclif/core';
import { createStyle } from '../../src/cli/render/style.ts';
import InspectLog from '../../src/commands/inspect/log.ts';
import InspectMember from '../../src/commands/inspect/member.ts';
import RecoverPick from '../../src/commands/recover/pick.ts';
import RecoverPlan from '../../src/commands/recover/plan.ts';
import { answerOf } from '../helpers/answer.ts';
import { unpackCase } from '../helpers/corpus.ts';
import { ensureBuilt } from '../helpers/cli.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { givenFlags } from '../../src/cli/flags/common.ts';
import { formatCommand } from '../../src/engine/model/command.ts';
import { shellQuote } from '../../src/engine/model/shell-quote.ts';

describe('a place next to the right one', function () {
  this.timeout(60_000);
  let above: string;
  before(() => {
    ensureBuilt();
    above = unpackCase('etcd/double-trap-3516');
  });

  it('above the members: names them, and the command to type', async () => {
    const members = fs
      .readdirSync(above)
      .filter((name) => fs.statSync(path.join(above, name)).isDirectory())
      .map((name) => shellQuote(path.join(above, name)))
      .join(' ');
    const picked = await answerOf(RecoverPick, [above]);
    assert.deepEqual(
      [picked.exit, picked.answer?.next?.map(formatCommand)],
      [9, [`raft-inspector recover pick ${members}`]],
    );
    assert.match(
      [...(picked.answer?.screen(createStyle()) ?? [])].join('\n'),
      /holds\s+no Raft data, but n1[^]*in it do/,
    );
    const planned = await answerOf(RecoverPlan, [above]);
    assert.deepEqual(
      [planned.exit, planned.error?.next.map(formatCommand)],
      [9, [`raft-inspector recover pick ${members}`]],
    );
    const looked = await answerOf(InspectMember, [above]);
    assert.deepEqual(
      [looked.exit, looked.answer?.next?.map(formatCommand)],
      [3, [`raft-inspector inspect member ${members}`]],
    );
  });

  it('a snapshot file: leads to snapshot restore', async () => {
    const directory = temporaryDirectory('raft-inspector-place-');
    const file = path.join(directory, 'backup.snap');
    fs.copyFileSync(path.join(unpackCase('consul/snapshot-archives-187'), 'good.snap'), file);
    const { answer } = await answerOf(RecoverPick, [file]);
    assert.deepEqual(answer?.next?.map(formatCommand), [
      `raft-inspector snapshot restore ${shellQuote(file)} --into restored --id <server id> --address <host:port>`,
    ]);
    fs.rmSync(directory, { recursive: true });
  });

  it('an index behind the end of a log: says where it ends', async () => {
    const { answer } = await answerOf(InspectLog, [path.join(above, 'n1'), '--around', '99999']);
    assert.match([...(answer?.screen(createStyle()) ?? [])][0] ?? '', /ends at 488/);
  });
});

describe('flags to type again', () => {
  it('are those that were given, and no defaults', () => {
    const flags = {
      name: Flags.string(),
      many: Flags.string({ multiple: true }),
      count: Flags.integer({ default: 3 }),
      switch: Flags.boolean(),
    };
    assert.deepEqual(givenFlags(flags, { name: 'a b', many: ['x', 'y'], count: 3, switch: true }), {
      name: 'a b',
      many: ['x', 'y'],
      switch: true,
    });
    assert.deepEqual(givenFlags(flags, { count: 4, switch: false }), { count: 4 });
  });
});
