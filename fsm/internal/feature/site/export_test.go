package site

const DrillRetry = drillRetry

type UnsealArea = unsealArea

func (a *unsealArea) Keys() UnsealKeys        { return a.keys }
func (a *unsealArea) SetKeys(keys UnsealKeys) { a.keys = keys }

func (s *Schedule) ContinueFrom(old *Schedule) { s.continueFrom(old) }
