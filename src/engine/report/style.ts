/** Returns the style sheet. `footer` is printed on every page, limited to characters that cannot end a CSS string. */
export function styleSheet(footer: string): string {
  return `${COLOURS}${SCREEN}${PRINT}
@page{margin:16mm;@bottom-left{content:"${footer.replace(/[^A-Za-z0-9 ._-]/g, '?')}";font:7.5pt sans-serif;color:#444}
@bottom-right{content:"page " counter(page) " of " counter(pages);font:7.5pt sans-serif;color:#444}}`;
}

/** The colours are named by meaning. All text has a contrast of at least 4.5:1 against the background. */
const COLOURS = `
:root{--ground:#f6f6f3;--paper:#fff;--ink:#191d22;--soft:#55606c;--rule:#dcdfe3;--hair:#e9ebee;--code:#f3f4f2;
--good:#116b3c;--good-wash:#e7f3eb;--bad:#b3211b;--bad-wash:#fbeae8;--caution:#855400;--caution-wash:#fbf1dc;
--link:#1b57a8;--leader:#2c66b8;--voter:#b9d0ee;--learner:#6fbfae}
@media screen and (prefers-color-scheme:dark){
:root{--ground:#0e1116;--paper:#161a21;--ink:#e7eaee;--soft:#9ba6b3;--rule:#323a45;--hair:#262d37;--code:#1d222b;
--good:#56c98d;--good-wash:#15291f;--bad:#ff8078;--bad-wash:#331a1b;--caution:#e5b353;--caution-wash:#2e2513;
--link:#82b4f5;--leader:#5b94e6;--voter:#2c4a70;--learner:#2f7567}}`;

/** The rules are in the order of the page. */
const SCREEN = `
*,*::before,*::after{box-sizing:border-box}
html{color-scheme:light dark;scroll-padding-top:4rem;-webkit-text-size-adjust:100%}
body{margin:0;background:var(--ground);color:var(--ink);font:16px/1.55 system-ui,"Segoe UI",Roboto,Arial,sans-serif;
font-variant-numeric:tabular-nums lining-nums;overflow-wrap:anywhere}
.band,main{max-width:1040px;margin-inline:auto;padding-inline:40px}
main{padding-bottom:72px}
h1,h2,h3,p,dl,dd,ul,figure{margin:0;padding:0}
ul{list-style:none}
h1{font-size:1.9rem;line-height:1.15;font-weight:680;letter-spacing:-.015em}
section{padding-top:44px}
section>h2{font-size:1.18rem;font-weight:680;border-top:1px solid var(--rule);padding-top:18px;margin-bottom:14px}
h3{font-size:.98rem;font-weight:650;margin:26px 0 8px}
p{max-width:68ch}
a{color:var(--link);text-decoration-thickness:1px;text-underline-offset:2px}
a:focus-visible,summary:focus-visible,pre:focus-visible{outline:2px solid var(--link);outline-offset:2px}
code,pre{font-family:ui-monospace,SFMono-Regular,Menlo,Consolas,"DejaVu Sans Mono",monospace;font-size:.84em}
.good{color:var(--good)}.bad{color:var(--bad)}.caution{color:var(--caution)}
.sr{position:absolute;width:1px;height:1px;overflow:hidden;clip-path:inset(50%)}
.band{padding-top:44px;padding-bottom:26px}
.v-good{--verdict:var(--good);--wash:var(--good-wash)}
.v-bad{--verdict:var(--bad);--wash:var(--bad-wash)}
.v-caution{--verdict:var(--caution);--wash:var(--caution-wash)}
.head{display:flex;align-items:center;gap:30px;flex-wrap:wrap}.head>div{min-width:0;flex:1 1 300px}
.kind{font-size:.84rem;color:var(--soft)}
.stamp{margin:6px 4px;padding:.36em .5em .36em .59em;font-size:2.1rem;font-weight:800;line-height:1;
letter-spacing:.09em;color:var(--verdict);border:3px solid;border-radius:7px;outline:1px solid;outline-offset:3px;
rotate:-2.2deg}
.stamp.long{max-width:18rem;font-size:1.25rem;line-height:1.2;letter-spacing:.02em}
.stamp.medium{font-size:1.5rem}
.failure{margin-top:24px;max-width:none;padding:12px 18px;border-left:4px solid var(--verdict);background:var(--wash);
border-radius:0 6px 6px 0;font-weight:560}
.failure a{white-space:nowrap;margin-left:.4em}
.facts{display:flex;flex-wrap:wrap;gap:10px 34px;margin-top:26px}
.facts dt{font-size:.78rem;color:var(--soft)}.facts dd{font-size:.95rem;font-weight:520}
.tiles{display:grid;grid-template-columns:repeat(4,minmax(0,1fr));gap:16px;margin-top:28px}
.tile{--tone:var(--soft);background:var(--paper);border:1px solid var(--rule);border-radius:10px;padding:16px 18px 14px}
.t-met{--tone:var(--good)}.t-missed{--tone:var(--bad);border-color:var(--bad);box-shadow:inset 0 0 0 1px var(--bad)}
.tile h2{font-size:.86rem;font-weight:560;color:var(--soft)}
.measured{font-size:2.05rem;font-weight:660;letter-spacing:-.02em;line-height:1.2;margin-top:2px}
.t-missed .measured{color:var(--bad)}
.measured small{font-size:1rem;font-weight:500;letter-spacing:0;margin-left:.22em;color:var(--soft)}
.bar{display:block;width:100%;height:14px;margin:6px 0 5px}
.track{fill:var(--hair)}.used{fill:var(--tone,var(--soft))}
.stop{stroke:var(--ink);stroke-width:2;vector-effect:non-scaling-stroke}
.limit{display:flex;flex-wrap:wrap;justify-content:space-between;gap:0 8px;font-size:.86rem}
.limit b{font-weight:600;color:var(--tone)}
.change{font-size:.82rem;color:var(--soft)}
.dense{padding-top:28px;padding-bottom:18px}.dense .facts,.dense .tiles,.dense .failure{margin-top:16px}
.dense h1{font-size:1.55rem}.dense .tile{padding-block:12px 10px}
.key-facts{margin-top:14px;font-size:.92rem;line-height:1.4}
.key-facts>div{display:grid;grid-template-columns:7.4rem minmax(0,1fr);gap:14px;padding:6px 0}
.key-facts>div+div{border-top:1px solid var(--hair)}
.key-facts dt,.key-facts small{color:var(--soft)}.key-facts b{font-weight:620}
.key-facts small{display:block;font-size:.92em}.key-facts code{font-size:.95em}
summary{cursor:pointer;width:fit-content;color:var(--link);font-size:.92rem}.list+details{margin-top:12px}
@media screen{details:not([open])+.list:not(:has(:target)){display:none}}
.sticky{position:sticky;top:0;z-index:2;display:flex;align-items:baseline;gap:16px;overflow:hidden;font-size:.88rem;
padding:9px max(40px,calc((100% - 960px)/2));background:var(--ground);border-block:1px solid var(--rule)}
.sticky b{letter-spacing:.05em;white-space:nowrap;color:var(--verdict)}
.of{font-weight:560;overflow:hidden;text-overflow:ellipsis;white-space:nowrap;flex:1 1 0;min-width:4em}
.links{font-size:.82rem;white-space:nowrap}
.links a{color:var(--soft);text-decoration:none;margin-left:8px}
.links a:hover{color:var(--ink);text-decoration:underline}
#statement{padding-top:30px}#statement dl{display:grid;gap:10px}
#statement dl>div{display:grid;grid-template-columns:10.4rem minmax(0,68ch);gap:14px}
#statement dt{color:var(--soft);font-size:.92rem;padding-top:.06em}
figure{background:var(--paper);border:1px solid var(--rule);border-radius:10px;padding:18px 18px 12px}
.scroll{overflow-x:auto}
.chart{display:block;width:100%;min-width:720px;height:auto;overflow:visible;font-size:12px}
.chart text{fill:var(--ink)}.chart .tick{fill:var(--soft)}.lane,.zero{font-weight:600}
.word,.zero{paint-order:stroke;stroke:var(--paper);stroke-width:4px;stroke-linejoin:round}
.grid{stroke:var(--hair)}.now{stroke:var(--ink);stroke-width:1.4}
.stem{fill:none;stroke:var(--soft);stroke-width:.8}.stem.fault,.lost{stroke:var(--bad);stroke-width:1.4}
.mark.fault,.s-down{fill:var(--bad)}.mark.command{fill:var(--paper);stroke:var(--ink);stroke-width:1.3}
.n{font-size:11px;font-weight:650}.chart .n.fault{fill:var(--paper)}
.outage{fill:var(--bad-wash);stroke:var(--bad)}.bracket{fill:var(--caution-wash);stroke:var(--caution)}
.phase{fill:var(--hair)}.phase+.word,.stage+.word,.bracket+.word{stroke:none}.failed{stroke:var(--bad);stroke-width:2}
.stage{fill:var(--voter)}.s-leader{fill:var(--leader)}.s-voter,.area{fill:var(--voter)}.s-learner{fill:var(--learner)}
.s-rebuilding{fill:var(--caution)}
.legend{display:flex;flex-wrap:wrap;gap:4px 20px;margin-top:10px;font-size:.82rem;color:var(--soft)}
.key{width:22px;height:12px;margin-right:7px;vertical-align:-1px}
.d-fail{fill:var(--bad)}.d-unfinished{fill:var(--caution)}.d-none{fill:none;stroke:var(--rule)}
.calendar rect+text{fill:var(--paper);font-size:12px;font-weight:700}.key.calendar{height:17px;vertical-align:-4px}
.d-pass{fill:var(--good-wash);stroke:var(--good)}.calendar .d-pass+text{fill:var(--good);font-weight:400}
.figures{display:grid;grid-template-columns:repeat(2,minmax(0,1fr));gap:16px}.figures h3{margin:0}
.chart.calendar{min-width:0}.chart.trend{min-width:0;margin-top:8px}.line{fill:none;stroke:var(--leader);stroke-width:1.4;stroke-linejoin:round}
.dot{fill:var(--leader)}.dot.fail{fill:var(--paper);stroke:var(--bad);stroke-width:2.4}
.bound{stroke:var(--ink);stroke-dasharray:5 4}
.history section{padding-top:30px}.history figure+.list{margin-top:14px}.history .how{max-width:none}
.history td:first-child,.history td:first-child small,.history .num small{white-space:nowrap}.history .warnings-table td{white-space:normal}
.history :is(.backups-table,.coverage-table) :is(td:first-child,td:first-child small){white-space:normal;overflow-wrap:anywhere}
.drills-table td:nth-child(3),.failures-table td:nth-child(3){width:60%}.drills-table td:nth-child(4){min-width:7rem}
table{width:100%;border-collapse:collapse;font-size:.92rem;line-height:1.42}
th{text-align:left;font-size:.86em;font-weight:500;color:var(--soft);border-bottom:1px solid var(--rule)}
td,th{padding:6px 16px 6px 0;vertical-align:baseline}
td:last-child,th:last-child{padding-right:0}
tbody tr+tr>*{border-top:1px solid var(--hair)}
td b{font-weight:600}td small{display:block;font-size:.86em;font-weight:400;color:var(--soft);white-space:normal}
.num{text-align:right}.num,.short{white-space:nowrap}
.left-out,.how{font-size:.86rem;margin-top:8px;color:var(--soft)}.left-out{color:var(--caution)}
pre{margin:0;padding:16px 18px;background:var(--code);border:1px solid var(--hair);border-radius:8px;font-size:.8rem;
line-height:1.5;white-space:pre-wrap}
pre span{display:block;padding-left:12ch;text-indent:-12ch}
#timeline,#trend{display:grid;grid-template-columns:repeat(2,minmax(0,1fr));gap:14px 34px;align-items:start}
#timeline>*,#trend>*{grid-column:1/-1;margin:0}
#timeline>.stretches-table,#timeline>.ticks-table,#trend>.list{grid-column:auto}
#timeline table,#trend table,.artefacts-table table{font-size:.84rem}
.stretches-table td:has(small),.lanes-table td:first-child,.objectives-table td:first-child{font-weight:560}
.steps-table td:nth-child(4){width:100%}.steps-table tr:target>*{background:var(--caution-wash)}
.events-table td:nth-child(4){width:100%}.hosts-table td:first-child{font-weight:560}
.missed code{color:var(--bad)}
.checks-table td:nth-child(2){min-width:12rem}
.runs-table .bar{display:inline-block;width:5rem;margin:0 8px 0 0;vertical-align:-2px}
.quarters-table b{font-weight:500}
dl.pairs{columns:2;column-gap:34px;font-size:.88rem}
dl.pairs>div{display:grid;grid-template-columns:9.4rem 1fr;gap:10px;padding:5px 0;border-top:1px solid var(--hair);
break-inside:avoid}
.dense~main dl.pairs{columns:1}.pairs dt{color:var(--soft)}
.sign-off-table td{width:25%;height:46px;border-bottom:1px solid var(--ink)}
@media screen and (max-width:980px){.links{display:none}}
@media screen and (max-width:760px){
.band,main{padding-inline:20px}.sticky{padding-inline:20px}
.tiles{grid-template-columns:repeat(2,minmax(0,1fr))}
.tile{padding-inline:14px}.measured{font-size:1.6rem}.stamp{font-size:1.5rem}
#timeline,#trend,#statement dl>div,.key-facts>div{display:block}#timeline>*,#trend>*{margin-bottom:14px}
dl.pairs{columns:1}.figures{grid-template-columns:minmax(0,1fr)}
.list{overflow-x:auto}th,td{overflow-wrap:normal}
td:not(.num,.short){min-width:15rem}td small{min-width:10rem}}`;

/** For A4 and Letter paper: black on white even in dark mode, with no page breaks inside rows or figures. */
const PRINT = `
@media print{
:root{--ground:#fff;--paper:#fff;--ink:#000;--soft:#3d444b;--rule:#9aa1a8;--hair:#cfd3d7;--code:#fff;--link:#000;
--good:#0b4f2b;--good-wash:#fff;--bad:#9c1711;--bad-wash:#fff;--caution:#674000;--caution-wash:#fff}
html{color-scheme:only light;font-size:9.4pt}
*{print-color-adjust:exact;-webkit-print-color-adjust:exact}
body{font-size:9pt;line-height:1.36}
.band,main{max-width:none;padding:0}.sticky{display:none}
a{text-decoration:none}p{max-width:none;orphans:3;widows:3}
.facts,.tiles,.failure{margin-top:12px}.facts{gap:3px 22px}.tile{padding:8px 10px}
section{padding-top:13px}section>h2{padding-top:7px;margin-bottom:6px}h2,h3{break-after:avoid}
figure{padding:8px}.scroll .chart{min-width:0}
#statement dl{gap:3px}.dense{padding:0}.key-facts>div{padding-block:3px}
.d-pass{fill:var(--hair)}.history section{padding-top:13px}
summary{list-style:none;color:var(--soft)}details{break-after:avoid}
#timeline,#trend{gap:6px 20px}
table{font-size:8pt;line-height:1.3}td,th,dl.pairs>div{padding-block:1.8px}
thead{display:table-header-group}tr,li,figure,.tile,dl>div{break-inside:avoid}
pre{padding:7px 9px;font-size:6.9pt;line-height:1.36}#provenance pre{columns:2;column-gap:18px}
.sign-off-table td{height:32px}
}`;
