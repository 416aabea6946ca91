// The JSON of `web/site/src/chapter/view.rs`.

type FigureAction = { send?: string; crash?: string; restart?: string };

interface FigureView extends PictureTable {
  panels: { name: string; text: string; picture: Picture }[];
  caption: string;
  choices: [text: string, isRight: boolean][];
  explanations: string[];
  actions: { brokers: string[]; start: FigureAction[] } | null;
  label: string;
  values: string[];
  value: number;
  step: number;
  steps: number;
  link: string;
}

interface Reply { figure?: FigureView }
